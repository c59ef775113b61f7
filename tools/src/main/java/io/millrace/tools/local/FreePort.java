package io.millrace.tools.local;

import io.millrace.tools.cli.ClusterFile;
import io.millrace.tools.cli.CommandException;
import java.io.IOException;
import java.net.BindException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.UnknownHostException;

/** The port of a broker that is about to start. */
public final class FreePort {
  public static final int HIGHEST = 65_535;

  private FreePort() {}

  /**
   * @param advice what to do if the port is taken
   * @throws CommandException when the broker could not listen there
   */
  static void require(ClusterFile.Member member, String advice) throws IOException {
    try (var socket = new ServerSocket()) {
      socket.setReuseAddress(true);
      socket.bind(new InetSocketAddress(InetAddress.getByName(member.host()), member.port()));
    } catch (UnknownHostException e) {
      throw new CommandException(
          "--host " + member.host() + " can not be looked up; name an address of this machine", e);
    } catch (BindException e) {
      throw new CommandException(
          "port "
              + member.port()
              + " of broker "
              + member.id()
              + " on "
              + member.host()
              + " can not be used ("
              + e.getMessage()
              + "); "
              + advice,
          e);
    }
  }
}
