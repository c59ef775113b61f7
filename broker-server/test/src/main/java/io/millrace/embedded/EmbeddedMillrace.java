package io.millrace.embedded;

import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.extension.ExtendWith;

/**
 * Runs an {@link EmbeddedCluster} for a JUnit 5 test class. The cluster starts before the first
 * test and closes after the last. Constructors, lifecycle methods and tests receive it as a
 * parameter, including those of nested classes. The class fails if a broker halted with a fatal
 * error.
 *
 * <pre>
 * &#64;EmbeddedMillrace
 * class BillingTest {
 *   &#64;Test
 *   void billsEveryOrder(EmbeddedCluster cluster) {
 *     try (MillraceClient client = MillraceClient.connect(cluster.bootstrapServers())) {
 *       ...
 *     }
 *   }
 * }
 * </pre>
 *
 * <p>In a Spring test, the application context owns the cluster instead, as with Spring's own
 * {@code @EmbeddedKafka}. Test classes that share a context then share the cluster. It is a bean,
 * and its addresses are in the properties {@code spring.kafka.bootstrap-servers}, {@code
 * spring.embedded.kafka.brokers} and {@code millrace.bootstrap-servers}.
 */
@Inherited
@Target(ElementType.TYPE)
@Retention(RetentionPolicy.RUNTIME)
@ExtendWith(MillraceExtension.class)
public @interface EmbeddedMillrace {

  /** The number of brokers: 1, 3 or 5. */
  int brokers() default 3;

  /** Whether to serve Kafka clients, at {@link EmbeddedCluster#kafkaBootstrapServers}. */
  boolean kafka() default true;

  /** The topics to create before the first test. */
  String[] topics() default {};

  /** The partition count of each of the {@link #topics}. */
  int partitions() default 2;

  /** Lines of {@code broker.properties} for every broker, such as {@code num.partitions=3}. */
  String[] settings() default {};

  /** See {@link EmbeddedCluster.Builder#ports}. */
  int[] ports() default {};

  /** See {@link EmbeddedCluster.Builder#kafkaPorts}. */
  int[] kafkaPorts() default {};

  /** See {@link EmbeddedCluster.Builder#stableLeaders}. */
  boolean stableLeaders() default true;
}
