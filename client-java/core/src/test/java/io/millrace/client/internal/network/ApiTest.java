package io.millrace.client.internal.network;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import java.lang.reflect.Field;
import java.lang.reflect.ParameterizedType;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** What the compiler cannot check about the constants of {@link Api}. */
class ApiTest {

  static Stream<Field> constants() {
    return Stream.of(Api.class.getFields());
  }

  @ParameterizedTest
  @MethodSource("constants")
  void declaresTheResponseOfItsKind(Field constant) throws Exception {
    Api<?> api = (Api<?>) constant.get(null);
    Message response = api.parser().parseFrom(new byte[0]);

    assertThat(api.kind().name()).isEqualTo(constant.getName());
    assertThat(((ParameterizedType) constant.getGenericType()).getActualTypeArguments())
        .containsExactly(response.getClass());
    assertThat(response.getDescriptorForType().findFieldByNumber(1).getMessageType().getName())
        .isEqualTo("ResponseContext");
  }
}
