package io.millrace.spring;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Qualifier;

/**
 * Injects a {@link io.millrace.client.view.TableView} into a field or a parameter.
 *
 * <pre>{@code
 * Shop(@ViewOf("prices") TableView<String, Price> prices) { ... }
 * }</pre>
 *
 * <p>The type arguments choose the serdes, as for a listener. Injection points with the same topic,
 * types and limit share one view, which closes with the client. Both attributes may contain {@code
 * ${...}} placeholders.
 *
 * <p>Topics are declared after all beans are created. So do not query the view of a topic that this
 * application declares in a constructor or a {@code @PostConstruct} method.
 */
@Documented
@Retention(RetentionPolicy.RUNTIME)
@Target({ElementType.FIELD, ElementType.PARAMETER})
@Autowired
@Qualifier(TableViews.BEAN)
public @interface ViewOf {

  /** The topic. */
  String value();

  /** The view's memory limit, such as {@code "256MB"}. Default: a quarter of the maximum heap. */
  String maxBytes() default "";
}
