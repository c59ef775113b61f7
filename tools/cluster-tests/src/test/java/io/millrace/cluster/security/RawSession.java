package io.millrace.cluster.security;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import com.google.protobuf.TextFormat;
import com.ongres.scram.client.ScramClient;
import io.millrace.broker.config.HostPort;
import io.millrace.broker.net.RawClient;
import io.millrace.common.ErrorCode;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.auth.Scram;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.AuthenticateRequest;
import io.millrace.protocol.message.AuthenticateResponse;
import io.millrace.protocol.message.ErrorInfo;
import java.io.IOException;
import java.util.List;
import java.util.StringJoiner;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A native connection without retries. Requests are written in the protobuf text format. */
public record RawSession(RawClient client) implements AutoCloseable {

  public static final String PASSWORD = "correct horse";

  public static RawSession open(ClusterFixture cluster, int broker) throws IOException {
    var client = new RawClient(HostPort.parse(cluster.addressOf(broker)).resolve());
    client.hello();
    return new RawSession(client);
  }

  public static RawSession loggedIn(ClusterFixture cluster, int broker, String user)
      throws Exception {
    RawSession session = open(cluster, broker);
    assertThat(session.login(Scram.SHA_256, user, PASSWORD).getText()).isEmpty();
    return session;
  }

  /** Logs in with the library's client, and returns the error. */
  ErrorInfo login(String mechanism, String user, String password) throws Exception {
    ScramClient scram =
        ScramClient.builder()
            .advertisedMechanisms(List.of(mechanism))
            .username(user)
            .password(password.toCharArray())
            .build();
    AuthenticateResponse response = authenticate(mechanism, scram.clientFirstMessage().toString());
    if (!response.getContext().hasError()) {
      scram.serverFirstMessage(response.getData());
      response = authenticate(mechanism, scram.clientFinalMessage().toString());
    }
    if (!response.getContext().hasError()) {
      scram.serverFinalMessage(response.getData());
    }
    return response.getContext().getError();
  }

  AuthenticateResponse authenticate(String mechanism, String data) throws IOException {
    client.send(
        ApiKind.AUTHENTICATE,
        1,
        AuthenticateRequest.newBuilder().setMechanism(mechanism).setData(data).build());
    return client.read().header(AuthenticateResponse.parser());
  }

  public void send(ApiKind kind, String request, byte... payload) throws IOException {
    Message.Builder header = kind.request().parseFrom(new byte[0]).toBuilder();
    TextFormat.merge(request, header);
    client.send(kind, 1, header.build(), payload);
  }

  /** Returns the response as text. */
  public String call(ApiKind kind, String request, byte... payload) throws IOException {
    send(kind, request, payload);
    return TextFormat.printer().printToString(client.read().header(kind.response()));
  }

  /** Returns the first error at any level of the response. */
  public ErrorCode errorOf(ApiKind kind, String request, byte... payload) throws IOException {
    Matcher code = Pattern.compile("\\bcode: (\\d+)").matcher(call(kind, request, payload));
    return code.find() ? ErrorCode.of(Integer.parseInt(code.group(1))) : ErrorCode.NONE;
  }

  ErrorCode tryAlter(String user, String change) throws IOException {
    return errorOf(ApiKind.USER_ALTER, "change { user: '%s' %s }".formatted(user, change));
  }

  void alter(String user, String change) throws IOException {
    assertThat(tryAlter(user, change)).isEqualTo(ErrorCode.NONE);
  }

  void addUser(String user, String... acls) throws IOException {
    alter(user, "create " + credentials(PASSWORD));
    alter(user, "grant " + acls(acls));
  }

  static String credentials(String password) {
    return "{"
        + TextFormat.printer().printToString(Scram.credentials(password.toCharArray()))
        + "}";
  }

  /** Converts ACLs such as {@code READ TOPIC orders*} to the text format. */
  static String acls(String... acls) {
    StringJoiner text = new StringJoiner(" ", "{", "}");
    for (String acl : acls) {
      String[] words = (acl + " ").split(" ", -1);
      text.add(
          "entries { operation: OPERATION_%s resource: RESOURCE_%s name: '%s' prefix: %s }"
              .formatted(words[0], words[1], words[2].replace("*", ""), acl.endsWith("*")));
    }
    return text.toString();
  }

  @Override
  public void close() throws IOException {
    client.close();
  }
}
