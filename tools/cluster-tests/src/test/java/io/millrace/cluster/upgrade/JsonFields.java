package io.millrace.cluster.upgrade;

import com.google.gson.JsonElement;
import com.google.gson.JsonStreamParser;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/** Lists the fields that a command prints, by their paths in the syntax of jq. */
public final class JsonFields {
  private JsonFields() {}

  /** Checks the output of a command that has a {@link Listing} of its own. */
  public static void checkReleased(String command, String output) throws IOException {
    Listing.check("json-" + command, of(command, output));
  }

  /** Lists the fields of one JSON value, or of several that follow each other. */
  static List<Feature> of(String command, String output) {
    List<Feature> fields = new ArrayList<>();
    if (!output.isBlank()) {
      new JsonStreamParser(output).forEachRemaining(value -> add(command + " ", value, fields));
    }
    return fields;
  }

  private static void add(String path, JsonElement value, List<Feature> fields) {
    if (!path.endsWith(" ")) {
      fields.add(new Feature(path, typeOf(value)));
    }
    if (value.isJsonObject()) {
      value
          .getAsJsonObject()
          .asMap()
          .forEach((name, field) -> add(path + "." + name, field, fields));
    } else if (value.isJsonArray()) {
      for (JsonElement element : value.getAsJsonArray()) {
        if (element.isJsonObject()) {
          add(path + (path.endsWith(" ") ? ".[]" : "[]"), element, fields);
        }
      }
    }
  }

  private static String typeOf(JsonElement value) {
    if (value.isJsonNull()) {
      return Feature.NULL;
    }
    if (!value.isJsonPrimitive()) {
      return value.isJsonArray() ? "array" : "object";
    }
    var primitive = value.getAsJsonPrimitive();
    return primitive.isNumber() ? "number" : primitive.isBoolean() ? "boolean" : "string";
  }
}
