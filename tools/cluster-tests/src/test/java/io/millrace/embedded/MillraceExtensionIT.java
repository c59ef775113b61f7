package io.millrace.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;

@EmbeddedMillrace(brokers = 1)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class MillraceExtensionIT {
  private final EmbeddedCluster outer;
  private EmbeddedCluster inner;

  MillraceExtensionIT(EmbeddedCluster outer) {
    this.outer = outer;
  }

  @Nested
  class WithoutAnnotation {
    @Test
    void sharesTheOuterCluster(EmbeddedCluster cluster) {
      assertThat(cluster).isSameAs(outer);
    }
  }

  @Nested
  @EmbeddedMillrace
  class WithAnnotation {
    @Test
    void getsItsOwnCluster(EmbeddedCluster cluster) {
      inner = cluster;
      assertThat(cluster.bootstrap()).hasSize(3);
    }
  }

  @AfterAll
  void nestedClassesCloseOnlyTheirOwnCluster() {
    assertThat(outer.bootstrap()).hasSize(1);
    assertThat(inner.bootstrap()).isEmpty();
    assertThat(inner.dataDirectory(1)).doesNotExist();
  }
}
