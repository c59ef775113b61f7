package io.millrace.embedded;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.springframework.beans.factory.support.DefaultSingletonBeanRegistry;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.env.MapPropertySource;
import org.springframework.test.context.ContextConfigurationAttributes;
import org.springframework.test.context.ContextCustomizer;
import org.springframework.test.context.ContextCustomizerFactory;
import org.springframework.test.context.MergedContextConfiguration;
import org.springframework.test.context.TestContextAnnotationUtils;
import org.springframework.test.context.junit.jupiter.SpringExtension;

/**
 * Starts the cluster of {@link EmbeddedMillrace} with a Spring test's application context, and
 * closes it with that context. Spring caches contexts across test classes, so a cluster that ended
 * with its class would leave the next class with an application that talks to nobody.
 *
 * <p>Spring finds this class in {@code META-INF/spring.factories}. Nothing else loads it.
 */
final class SpringSupport implements ContextCustomizerFactory {

  private static final String BEAN = "embeddedMillrace";

  /** Part of the context's cache key, so classes with equal annotations can share a context. */
  private record Customizer(EmbeddedMillrace annotation) implements ContextCustomizer {

    @Override
    public void customizeContext(
        ConfigurableApplicationContext context, MergedContextConfiguration configuration) {
      EmbeddedCluster cluster = MillraceExtension.start(annotation);
      var beans = (DefaultSingletonBeanRegistry) context.getBeanFactory();
      beans.registerSingleton(BEAN, cluster);
      beans.registerDisposableBean(BEAN, cluster::close); // The first to register closes last.
      Map<String, Object> properties = new HashMap<>();
      properties.put("millrace.bootstrap-servers", cluster.bootstrapServers());
      if (annotation.kafka()) {
        properties.put("spring.kafka.bootstrap-servers", cluster.kafkaBootstrapServers());
        properties.put("spring.embedded.kafka.brokers", cluster.kafkaBootstrapServers());
      }
      context
          .getEnvironment()
          .getPropertySources()
          .addFirst(new MapPropertySource(BEAN, properties));
    }
  }

  @Override
  public @Nullable ContextCustomizer createContextCustomizer(
      Class<?> test, List<ContextConfigurationAttributes> attributes) {
    var annotation = TestContextAnnotationUtils.findMergedAnnotation(test, EmbeddedMillrace.class);
    return annotation == null ? null : new Customizer(annotation);
  }

  static EmbeddedCluster clusterOf(ExtensionContext context) {
    return SpringExtension.getApplicationContext(context).getBean(EmbeddedCluster.class);
  }
}
