package io.millrace.auth;

import com.google.protobuf.ByteString;
import java.net.InetAddress;

/**
 * An authenticated user.
 *
 * @param loginVersion identifies the user's credentials at the time of the login
 */
public record Principal(String name, InetAddress address, ByteString loginVersion) {

  @Override
  public String toString() {
    return name + " at " + address.getHostAddress();
  }
}
