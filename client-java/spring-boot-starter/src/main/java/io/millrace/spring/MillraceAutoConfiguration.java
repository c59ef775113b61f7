package io.millrace.spring;

import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.composite.CompositeMeterRegistry;
import io.micrometer.observation.ObservationRegistry;
import io.millrace.client.MillraceClient;
import io.millrace.client.metrics.ClientMetrics;
import io.millrace.client.metrics.ClientTracing;
import io.millrace.client.metrics.Instrumentation;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.serialization.Serde;
import io.millrace.client.view.TableView;
import java.util.Properties;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.DependencyDescriptor;
import org.springframework.boot.actuate.health.Health;
import org.springframework.boot.actuate.health.HealthIndicator;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnNotWebApplication;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Scope;
import org.springframework.core.env.Environment;

/**
 * Provides a {@link MillraceClient}, a {@link Producer} for any key and value types, the listeners
 * and the {@linkplain ViewOf table views}. Health, metrics and tracing are added if their libraries
 * are present. The application can replace the client, the producer, the metrics and the tracing
 * with beans of the same type.
 */
@AutoConfiguration
@EnableConfigurationProperties(MillraceProperties.class)
public class MillraceAutoConfiguration {

  private static final String HEALTH_ENABLED = "management.health.millrace.enabled";

  @Bean
  @ConditionalOnMissingBean
  MillraceClient millraceClient(MillraceProperties properties, Environment environment) {
    Properties settings = properties.toClientProperties();
    settings.putIfAbsent("client.id", applicationName(environment));
    return MillraceClient.connect(settings);
  }

  private static String applicationName(Environment environment) {
    return environment.getProperty("spring.application.name", "application");
  }

  @Bean
  @ConditionalOnMissingBean
  Producer<?, ?> millraceProducer(
      ConfigurableApplicationContext context,
      MillraceClient client,
      MillraceProperties properties,
      ObjectProvider<Instrumentation> instrumentations) {
    Serde<Object> serde = new SerdeResolver(context).writer();
    Producer<Object, Object> producer =
        client.producer(ProducerConfig.from(properties.toClientProperties()), serde, serde);
    for (Instrumentation each : instrumentations) {
      producer = each.producer(producer);
    }
    return producer;
  }

  @Bean
  SerdeResolver millraceSerdes(ConfigurableApplicationContext context) {
    return new SerdeResolver(context);
  }

  @Bean
  TableViews millraceTableViews(ConfigurableApplicationContext context, MillraceClient client) {
    return new TableViews(context, client);
  }

  /** Spring calls this for each injection point, because the scope is prototype. */
  @Bean(TableViews.BEAN)
  @Scope("prototype")
  TableView<?, ?> millraceTableView(TableViews views, DependencyDescriptor injectionPoint) {
    return views.viewFor(injectionPoint);
  }

  /** A post-processor is created before the bean of the properties can be. */
  @Bean
  static ShutdownBudget millraceShutdownBudget(ConfigurableApplicationContext context) {
    var properties =
        Binder.get(context.getEnvironment()).bindOrCreate("millrace", MillraceProperties.class);
    return new ShutdownBudget(context.getBeanFactory(), properties.shutdownTimeout());
  }

  @Bean
  Listeners millraceListeners(
      ConfigurableApplicationContext context,
      MillraceClient client,
      MillraceProperties properties,
      ShutdownBudget shutdown,
      ObjectProvider<Instrumentation> instrumentations) {
    return new Listeners(context, client, properties, instrumentations.stream().toList(), shutdown);
  }

  @Bean
  @ConditionalOnNotWebApplication
  @ConditionalOnProperty(name = "millrace.exit-on-failure", matchIfMissing = true)
  WorkerExit millraceWorkerExit(ConfigurableApplicationContext context) {
    return new WorkerExit(context);
  }

  /**
   * The registries are looked up late. A condition on their beans would have to name the
   * configurations that create them, which differ between the versions of Spring Boot.
   */
  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(name = "io.micrometer.core.instrument.MeterRegistry")
  static class Metrics {
    @Bean
    @ConditionalOnMissingBean
    ClientMetrics millraceMetrics(ObjectProvider<MeterRegistry> registry, Environment environment) {
      return new ClientMetrics(
          registry.getIfUnique(CompositeMeterRegistry::new), applicationName(environment));
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(name = "io.micrometer.tracing.Tracer")
  static class Tracing {
    @Bean
    @ConditionalOnMissingBean
    ClientTracing millraceTracing(ObjectProvider<ObservationRegistry> registry) {
      return new ClientTracing(registry.getIfUnique(() -> ObservationRegistry.NOOP));
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(name = "org.springframework.boot.actuate.health.HealthIndicator")
  @ConditionalOnProperty(name = HEALTH_ENABLED, matchIfMissing = true)
  static class Boot3Health {
    @Bean
    HealthIndicator millraceHealthIndicator(
        MillraceClient client, Listeners listeners, TableViews views) {
      return () -> {
        HealthCheck check = HealthCheck.of(client, listeners, views);
        return Health.status(check.status()).withDetails(check.details()).build();
      };
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(name = "org.springframework.boot.health.contributor.HealthIndicator")
  @ConditionalOnProperty(name = HEALTH_ENABLED, matchIfMissing = true)
  static class Boot4Health {
    @Bean
    org.springframework.boot.health.contributor.HealthIndicator millraceHealthIndicator(
        MillraceClient client, Listeners listeners, TableViews views) {
      return () -> {
        HealthCheck check = HealthCheck.of(client, listeners, views);
        return org.springframework.boot.health.contributor.Health.status(check.status())
            .withDetails(check.details())
            .build();
      };
    }
  }
}
