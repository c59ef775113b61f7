package io.millrace.embedded;

import java.io.IOException;
import java.io.UncheckedIOException;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.platform.commons.support.AnnotationSupport;

/** Implements {@link EmbeddedMillrace}. Each annotated class owns one cluster. */
final class MillraceExtension implements BeforeAllCallback, AfterAllCallback, ParameterResolver {

  private static final ExtensionContext.Namespace NAMESPACE =
      ExtensionContext.Namespace.create(MillraceExtension.class);

  @Override
  public void beforeAll(ExtensionContext context) {
    cluster(context);
  }

  @Override
  public void afterAll(ExtensionContext context) throws IOException {
    try (EmbeddedCluster cluster =
        context.getStore(NAMESPACE).remove(context.getUniqueId(), EmbeddedCluster.class)) {
      if (cluster != null && !cluster.fatalErrors().isEmpty()) {
        throw new AssertionError("Brokers halted: " + cluster.fatalErrors());
      }
    }
  }

  @Override
  public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
    return parameter.getParameter().getType() == EmbeddedCluster.class;
  }

  @Override
  public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
    return cluster(context);
  }

  /** Returns the cluster of the nearest annotated class, and starts it on first use. */
  private static EmbeddedCluster cluster(ExtensionContext context) {
    var annotation = AnnotationSupport.findAnnotation(context.getElement(), EmbeddedMillrace.class);
    if (annotation.isEmpty()) {
      return cluster(context.getParent().orElseThrow());
    }
    return context
        .getStore(NAMESPACE)
        .getOrComputeIfAbsent(
            context.getUniqueId(), id -> start(annotation.get()), EmbeddedCluster.class);
  }

  private static EmbeddedCluster start(EmbeddedMillrace annotation) {
    try {
      var builder =
          EmbeddedCluster.builder()
              .brokers(annotation.brokers())
              .stableLeaders(annotation.stableLeaders());
      return (annotation.kafka() ? builder.kafka() : builder).start();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
