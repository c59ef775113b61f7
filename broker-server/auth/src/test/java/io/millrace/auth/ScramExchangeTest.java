package io.millrace.auth;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.common.RejectedException;
import io.millrace.protocol.auth.Scram;
import io.millrace.protocol.message.ScramCredential;
import java.util.Base64;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Uses the test vector of RFC 7677, section 3. */
class ScramExchangeTest {

  private static final String CLIENT_NONCE = "rOprNGfwEbeRWgbNEkqO";
  private static final String SERVER_NONCE = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
  private static final String SALT = "W22ZaJ0SNY7soEsUEjb6gQ==";
  private static final String FIRST = "n,,n=user,r=" + CLIENT_NONCE;
  private static final String FINAL =
      "c=biws,r=" + CLIENT_NONCE + SERVER_NONCE + ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
  private static final ScramCredential STORED =
      Scram.derive(Scram.SHA_256, "pencil".toCharArray(), Base64.getDecoder().decode(SALT), 4096);

  @Test
  void matchesTheRfc() {
    var exchange = new ScramExchange(FIRST, SERVER_NONCE);
    assertThat(exchange.challenge(STORED))
        .isEqualTo("r=" + CLIENT_NONCE + SERVER_NONCE + ",s=" + SALT + ",i=4096");
    assertThat(exchange.verify(FINAL, STORED)).isTrue();
    assertThat(exchange.serverFinal()).isEqualTo("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
  }

  @Test
  void replayedOrAlteredProofFails() {
    assertThat(verifies(FIRST, "fresh", FINAL)).isFalse();
    assertThat(verifies("y" + FIRST.substring(1), SERVER_NONCE, FINAL)).isFalse();
    for (int i = 0; i < FINAL.length() - 1; i++) {
      assertThat(verifies(FIRST, SERVER_NONCE, FINAL.substring(0, i))).isFalse();
      assertThat(
              verifies(FIRST, SERVER_NONCE, FINAL.substring(0, i) + "1" + FINAL.substring(i + 1)))
          .isFalse();
    }
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "",
        "n,a=admin,n=user,r=x",
        "p=tls-unique,,n=user,r=x",
        "n,,m=x,n=user,r=x",
        "n,,n=user,r="
      })
  void unsupportedFirstMessageIsRejected(String first) {
    assertThatThrownBy(() -> new ScramExchange(first, SERVER_NONCE))
        .isInstanceOf(RejectedException.class);
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "\u00ad", "bell\u0007"})
  void unusablePasswordIsRejected(String password) {
    assertThatThrownBy(() -> Scram.credentials(password.toCharArray()))
        .isInstanceOf(IllegalArgumentException.class);
  }

  @ParameterizedTest
  @ValueSource(strings = {"pw²", "pwµ", "pw\u00a0x", "pw\u00ad", "pwu\u0308"})
  void passwordThatClientsHashDifferentlyIsRejectedUnlessItIsStored(String text) {
    char[] password = text.toCharArray();
    assertThatThrownBy(() -> Scram.credentials(password)).hasMessageContaining("character 3 ");

    ScramCredential stored = Scram.derive(Scram.SHA_256, password, new byte[16], 4096);
    assertThat(Scram.rederive(stored, password)).isEqualTo(stored);
  }

  @ParameterizedTest
  @ValueSource(strings = {"a=b,c d$e\"f", "Grüße§2024€", "пароль", "密码"})
  void acceptedPasswordHasTheSameHashWithoutNormalization(String password) {
    for (ScramCredential stored : Scram.credentials(password.toCharArray()).getScramList()) {
      ScramCredential asKafkaHashes = stored.toBuilder().setIndependent(true).build();
      assertThat(Scram.rederive(asKafkaHashes, password.toCharArray())).isEqualTo(stored);
    }
  }

  private static boolean verifies(String first, String serverNonce, String last) {
    var exchange = new ScramExchange(first, serverNonce);
    exchange.challenge(STORED);
    return exchange.verify(last, STORED);
  }
}
