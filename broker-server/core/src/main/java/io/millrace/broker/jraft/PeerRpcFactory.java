package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.rpc.RaftRpcFactory;
import com.alipay.sofa.jraft.rpc.RpcClient;
import com.alipay.sofa.jraft.rpc.RpcServer;
import com.alipay.sofa.jraft.util.Endpoint;
import com.alipay.sofa.jraft.util.SPI;

/**
 * Replaces JRaft's default transport. JRaft loads it from META-INF/services and selects it by
 * priority.
 */
@SPI(name = "millrace", priority = 100)
public final class PeerRpcFactory implements RaftRpcFactory {

  @Override
  public void registerProtobufSerializer(String className, Object... args) {
    // RaftMessageType lists the supported messages.
  }

  @Override
  public RpcClient createRpcClient(ConfigHelper<RpcClient> helper) {
    return new PeerRpcClient();
  }

  /** Never called: the broker's server receives the messages of all Raft groups. */
  @Override
  public RpcServer createRpcServer(Endpoint endpoint, ConfigHelper<RpcServer> helper) {
    throw new UnsupportedOperationException(
        "the broker receives Raft messages itself; cannot open a server for " + endpoint);
  }
}
