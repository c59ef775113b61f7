package io.millrace.client.admin;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.reflect.RecordComponent;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class TopicSpecTest {

  private static final TopicSpec ALL_SAID =
      new TopicSpec("orders", 12, 3, FsyncPolicy.INTERVAL, 1, 2, 3, 4, 5, 6, 7);

  @Test
  void eachWithChangesItsOwnSettingAndNoOther() throws ReflectiveOperationException {
    List<String> changed = new ArrayList<>();
    for (RecordComponent component : TopicSpec.class.getRecordComponents()) {
      String name = component.getName();
      if (List.of("name", "partitions", "replicas").contains(name)) {
        continue;
      }
      Object value =
          component.getType() == FsyncPolicy.class
              ? FsyncPolicy.OS
              : component.getType() == int.class ? (Object) 99 : (Object) 99L;
      String method = "with" + Character.toUpperCase(name.charAt(0)) + name.substring(1);

      Object with = TopicSpec.class.getMethod(method, component.getType()).invoke(ALL_SAID, value);

      for (RecordComponent each : TopicSpec.class.getRecordComponents()) {
        assertThat(each.getAccessor().invoke(with))
            .as("%s after %s", each.getName(), method)
            .isEqualTo(each.getName().equals(name) ? value : each.getAccessor().invoke(ALL_SAID));
      }
      changed.add(name);
    }
    assertThat(changed).hasSize(8);
  }
}
