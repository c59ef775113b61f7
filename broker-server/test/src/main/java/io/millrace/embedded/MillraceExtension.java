package io.millrace.embedded;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.stream.Stream;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterTestExecutionCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.platform.commons.support.AnnotationSupport;

/** Implements {@link EmbeddedMillrace}. Each annotated class owns one cluster. */
final class MillraceExtension
    implements BeforeAllCallback, AfterTestExecutionCallback, AfterAllCallback, ParameterResolver {

  private static final ExtensionContext.Namespace NAMESPACE =
      ExtensionContext.Namespace.create(MillraceExtension.class);

  @Override
  public void beforeAll(ExtensionContext context) {
    if (!isSpringTest(context.getRequiredTestClass())) {
      cluster(context);
    }
  }

  @Override
  public void afterAll(ExtensionContext context) throws IOException {
    try (EmbeddedCluster cluster =
        context.getStore(NAMESPACE).remove(context.getUniqueId(), EmbeddedCluster.class)) {
      if (cluster != null) {
        requireNoFatalError(cluster);
      }
    }
  }

  /** A Spring context can be closed before {@link #afterAll}, so it is checked after each test. */
  @Override
  public void afterTestExecution(ExtensionContext context) {
    if (isSpringTest(context.getRequiredTestClass())) {
      requireNoFatalError(SpringSupport.clusterOf(context));
    }
  }

  private static void requireNoFatalError(EmbeddedCluster cluster) {
    if (!cluster.fatalErrors().isEmpty()) {
      throw new AssertionError("Brokers halted: " + cluster.fatalErrors());
    }
  }

  @Override
  public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
    // Spring resolves an annotated parameter itself, and JUnit allows only one resolver.
    return parameter.getParameter().getType() == EmbeddedCluster.class
        && parameter.getParameter().getAnnotations().length == 0;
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
    if (isSpringTest(context.getRequiredTestClass())) {
      return SpringSupport.clusterOf(context);
    }
    return context
        .getStore(NAMESPACE)
        .getOrComputeIfAbsent(
            context.getUniqueId(), id -> start(annotation.get()), EmbeddedCluster.class);
  }

  /** Compares names, because Spring may not be on the class path. */
  private static boolean isSpringTest(Class<?> test) {
    return AnnotationSupport.findRepeatableAnnotations(test, ExtendWith.class).stream()
            .flatMap(extendWith -> Stream.of(extendWith.value()))
            .anyMatch(extension -> extension.getSimpleName().equals("SpringExtension"))
        || (test.isMemberClass() && isSpringTest(test.getEnclosingClass()));
  }

  static EmbeddedCluster start(EmbeddedMillrace annotation) {
    var builder =
        EmbeddedCluster.builder()
            .brokers(annotation.brokers())
            .stableLeaders(annotation.stableLeaders())
            .ports(annotation.ports());
    if (annotation.kafka()) {
      builder.kafkaPorts(annotation.kafkaPorts());
    }
    Stream.of(annotation.topics()).forEach(topic -> builder.topic(topic, annotation.partitions()));
    for (String setting : annotation.settings()) {
      String[] keyAndValue = setting.split("=", 2);
      if (keyAndValue.length < 2) {
        throw new IllegalArgumentException("the setting '" + setting + "' must be key=value");
      }
      builder.setting(keyAndValue[0].strip(), keyAndValue[1].strip());
    }
    try {
      return builder.start();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
