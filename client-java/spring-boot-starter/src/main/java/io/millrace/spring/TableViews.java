package io.millrace.spring;

import io.millrace.client.MillraceClient;
import io.millrace.client.view.TableView;
import io.millrace.client.view.TableViewConfig;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.beans.factory.config.DependencyDescriptor;
import org.springframework.context.ApplicationContext;
import org.springframework.core.ResolvableType;
import org.springframework.util.unit.DataSize;

/** Creates the views that {@link ViewOf} asks for, and reports their health. Thread-safe. */
final class TableViews {

  /** The name of the bean that stands for all injected views. */
  static final String BEAN = "millraceTableView";

  private record Id(TableViewConfig config, String type) {}

  private final ApplicationContext context;
  private final MillraceClient client;
  private final Map<Id, TableView<?, ?>> injected = new ConcurrentHashMap<>();

  TableViews(ApplicationContext context, MillraceClient client) {
    this.context = context;
    this.client = client;
  }

  TableView<?, ?> viewFor(DependencyDescriptor point) {
    ViewOf annotation = point.getAnnotation(ViewOf.class);
    if (annotation == null) {
      throw new IllegalStateException(point + " names no topic; add @ViewOf(\"topic\")");
    }
    var config = TableViewConfig.of(resolve(annotation.value()));
    String maxBytes = resolve(annotation.maxBytes());
    if (!maxBytes.isEmpty()) {
      config = config.withMaxBytes(DataSize.parse(maxBytes).toBytes());
    }
    ResolvableType type = point.getResolvableType();
    var serdes = new SerdeResolver(context);
    var keys = serdes.reader(type.getGeneric(0));
    var values = serdes.reader(type.getGeneric(1));
    return injected.computeIfAbsent(
        new Id(config, type.toString()), id -> client.tableView(id.config, keys, values, null));
  }

  private String resolve(String text) {
    return context.getEnvironment().resolveRequiredPlaceholders(text);
  }

  /** Returns the problems of the injected views and of the application's own view beans. */
  List<String> problems() {
    List<TableView<?, ?>> views = new ArrayList<>(injected.values());
    context.getBeansOfType(TableView.class, false, false).values().forEach(views::add);
    return views.stream().flatMap(view -> view.problem().stream()).distinct().toList();
  }
}
