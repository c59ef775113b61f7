package io.millrace.jraft;

import com.alipay.sofa.jraft.conf.ConfigurationManager;
import com.alipay.sofa.jraft.core.BallotBox;
import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.core.NodeMetrics;
import com.alipay.sofa.jraft.core.ReplicatorType;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.option.LogManagerOptions;
import com.alipay.sofa.jraft.option.RaftOptions;
import com.alipay.sofa.jraft.option.ReplicatorOptions;
import com.alipay.sofa.jraft.storage.LogStorage;
import java.lang.reflect.Proxy;
import java.util.function.BiFunction;
import java.util.function.Function;

/** Surroundings for JRaft's real log manager and replicator. */
public final class Fakes {

  private Fakes() {}

  /** Implements an interface with a function of the method's name and arguments. */
  public static <T> T fake(Class<T> type, BiFunction<String, Object[], Object> methods) {
    return type.cast(
        Proxy.newProxyInstance(
            Fakes.class.getClassLoader(),
            new Class<?>[] {type},
            (proxy, method, arguments) -> methods.apply(method.getName(), arguments)));
  }

  static LogManagerOptions logOptions(Function<String, Object> storage) {
    var options = new LogManagerOptions();
    options.setGroupId("test");
    options.setRaftOptions(new RaftOptions());
    options.setNodeMetrics(new NodeMetrics(false));
    options.setConfigurationManager(new ConfigurationManager());
    options.setLogStorage(fake(LogStorage.class, (method, arguments) -> storage.apply(method)));
    return options;
  }

  /** Returns options for group "g" in term 1. The caller adds the log, the timers and the RPCs. */
  public static ReplicatorOptions replicatorOptions(PeerId leader, PeerId follower) {
    var options = new ReplicatorOptions();
    options.setGroupId("g");
    options.setServerId(leader);
    options.setPeerId(follower);
    options.setTerm(1);
    options.setReplicatorType(ReplicatorType.Follower);
    options.setBallotBox(new BallotBox());
    options.setNode(
        new NodeImpl("g", leader) {
          @Override
          public NodeMetrics getNodeMetrics() {
            return new NodeMetrics(false);
          }
        });
    return options;
  }
}
