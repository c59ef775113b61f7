package io.millrace.spring;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.client.serialization.JsonSerde;
import io.millrace.client.serialization.Serde;
import io.millrace.common.Header;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.core.ResolvableType;

class SerdeResolverTest {

  interface Event {}

  interface Payment extends Event {}

  interface Audited {}

  record Shipped() implements Event {}

  record Paid() implements Event, Payment {}

  record Refunded() implements Event, Audited {}

  record Item(String name) {}

  record Envelope<T>(T body) {}

  record Named<T>(String name) implements Serde<T> {
    @Override
    public byte[] serialize(String topic, List<Header> headers, T value) {
      return (topic + ":" + name).getBytes(UTF_8);
    }

    @Override
    public byte[] serialize(T value) {
      throw new UnsupportedOperationException();
    }

    @Override
    public T deserialize(byte[] bytes) {
      throw new UnsupportedOperationException();
    }
  }

  static class Beans {
    @Bean
    Serde<Event> events() {
      return new Named<>("event");
    }

    @Bean
    Serde<Payment> payments() {
      return new Named<>("payment");
    }

    @Bean
    Serde<Audited> audited() {
      return new Named<>("audited");
    }

    @Bean
    Serde<Set<String>> words() {
      return new Named<>("words");
    }
  }

  private final SerdeResolver serdes =
      new SerdeResolver(new AnnotationConfigApplicationContext(Beans.class));

  @Test
  void beanOfTheMostSpecificSupertypeServesBothDirections() {
    assertThat(write(new Shipped())).isEqualTo("t:event");
    assertThat(write(new Paid())).isEqualTo("t:payment");
    assertThat(serdes.reader(ResolvableType.forClass(Paid.class)))
        .isEqualTo(new Named<>("payment"));
    assertThat(write(new Envelope<>(7))).isEqualTo("{\"body\":7}");
    assertThatThrownBy(() -> write(new Refunded())).hasMessageContaining("the type itself");
  }

  @Test
  void beanOfAGenericTypeServesBothDirections() {
    assertThat(write(Set.of("salt"))).isEqualTo("t:words");
    assertThat(serdes.reader(ResolvableType.forClassWithGenerics(Set.class, String.class)))
        .isEqualTo(new Named<>("words"));
    assertThat(serdes.reader(ResolvableType.forClassWithGenerics(Set.class, Item.class)))
        .isInstanceOf(JsonSerde.class);
  }

  abstract static class Base<T> {
    void on(Map<String, ? extends Envelope<T>> envelopes) {}
  }

  static class Packer extends Base<List<Item>> {}

  @Test
  void inheritedListenerGetsTheTypeArgumentsOfItsSubclass() throws Exception {
    var type =
        ResolvableType.forMethodParameter(
            Base.class.getDeclaredMethod("on", Map.class), 0, Packer.class);
    var value = Map.of("a", new Envelope<>(List.of(new Item("salt"))));
    assertThat(serdes.reader(type).deserialize(write(value).getBytes(UTF_8))).isEqualTo(value);
  }

  private String write(Object value) {
    return new String(serdes.writer().serialize("t", new ArrayList<>(), value), UTF_8);
  }
}
