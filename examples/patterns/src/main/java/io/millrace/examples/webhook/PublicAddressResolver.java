package io.millrace.examples.webhook;

import inet.ipaddr.IPAddress;
import inet.ipaddr.IPAddressNetwork.IPAddressGenerator;
import inet.ipaddr.IPAddressString;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.List;
import java.util.stream.Stream;
import org.apache.hc.client5.http.SystemDefaultDnsResolver;

/**
 * Prevents server-side request forgery by resolving only to public addresses.
 *
 * <p>Checking the URL is not enough, because any name can point to a private address. Neither is a
 * separate lookup, because the next one can return something else (DNS rebinding). The HTTP client
 * calls this resolver for names and literals alike, and connects to exactly the returned addresses.
 */
final class PublicAddressResolver extends SystemDefaultDnsResolver {

  static final class BlockedAddressException extends UnknownHostException {
    BlockedAddressException(InetAddress address) {
      super(address.getHostAddress() + " is not a public address");
    }
  }

  /** From the IANA special-purpose address registries (RFC 6890). */
  private static final List<IPAddress> BLOCKED =
      parse(
          "0.0.0.0/8 127.0.0.0/8", // this host
          "10.0.0.0/8 172.16.0.0/12 192.168.0.0/16", // private networks
          "100.64.0.0/10", // carrier-grade NAT
          "169.254.0.0/16", // link-local, including cloud metadata services
          "192.0.0.0/24 198.18.0.0/15 224.0.0.0/3", // protocols, benchmarks, multicast, reserved
          "192.0.2.0/24 198.51.100.0/24 203.0.113.0/24 2001:db8::/32 3fff::/20", // documentation
          "::/3 4000::/2 8000::/1", // not global unicast: loopback, mapped, NAT64, local, multicast
          "2001::/23 2002::/16"); // Teredo and 6to4, which embed IPv4 addresses

  private final List<IPAddress> exceptions;

  /** Creates a resolver that also allows the given networks, in CIDR notation. */
  PublicAddressResolver(String... exceptions) {
    this.exceptions = parse(exceptions);
  }

  @Override
  public InetAddress[] resolve(String host) throws UnknownHostException {
    InetAddress[] addresses = super.resolve(host);
    for (InetAddress address : addresses) {
      if (contains(BLOCKED, address) && !contains(exceptions, address)) {
        throw new BlockedAddressException(address);
      }
    }
    return addresses;
  }

  private static boolean contains(List<IPAddress> networks, InetAddress address) {
    IPAddress withoutZone = new IPAddressGenerator().from(address.getAddress());
    return networks.stream().anyMatch(network -> network.contains(withoutZone));
  }

  private static List<IPAddress> parse(String... lines) {
    return Stream.of(lines)
        .flatMap(line -> Stream.of(line.split(" ")))
        .map(network -> new IPAddressString(network).getAddress().toPrefixBlock())
        .toList();
  }
}
