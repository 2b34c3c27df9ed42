package weir.testing;

import com.google.gson.Gson;
import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.function.Function;

/** Calls the operations of the control API, which docs/reference/control.md describes. */
final class Control {
  static final Duration TIMEOUT = Duration.ofSeconds(30);

  private static final Gson GSON = new Gson();
  private static final long MAX_TIMEOUT_MS = Integer.MAX_VALUE - Http.TIMEOUT_MS;

  private final String url;

  Control(String url) {
    this.url = url;
  }

  JsonObject call(String operation, JsonObject fields) {
    return call(operation, fields, TIMEOUT);
  }

  JsonObject call(String operation, JsonObject fields, Duration timeout) {
    boolean isTooLong = timeout.compareTo(Duration.ofMillis(MAX_TIMEOUT_MS)) > 0;
    int ms = (int) (isTooLong ? MAX_TIMEOUT_MS : Math.max(1, timeout.toMillis()));
    // The broker has to time out first, because its error says what it saw.
    String target = url + "/" + operation + "?timeout_ms=" + ms;
    try {
      return Http.send("POST", target, fields, Http.JSON, ms + Http.TIMEOUT_MS).getAsJsonObject();
    } catch (WeirException e) {
      if (e.getMessage().contains("unknown field")) {
        throw new WeirException(e.getMessage() + "; the weir binary may be older than this package", e);
      }
      throw e;
    }
  }

  /** Returns an object with these names and values, except for values that are null. */
  static JsonObject fields(Object... pairs) {
    JsonObject object = new JsonObject();
    for (int i = 0; i < pairs.length; i += 2) {
      String name = (String) pairs[i];
      Object value = pairs[i + 1];
      if (value instanceof byte[]) {
        object.addProperty(name, Base64.getEncoder().encodeToString((byte[]) value));
      } else if (value != null) {
        object.add(name, GSON.toJsonTree(value));
      }
    }
    return object;
  }

  /** Converts the objects of an array, which can be absent or null. */
  static <T> List<T> list(JsonObject parent, String name, Function<JsonObject, T> convert) {
    List<T> all = new ArrayList<>();
    for (JsonElement element : has(parent, name) ? parent.getAsJsonArray(name) : new JsonArray()) {
      all.add(convert.apply(element.getAsJsonObject()));
    }
    return all;
  }

  static byte[] bytes(JsonObject parent, String name) {
    return has(parent, name) ? Base64.getDecoder().decode(parent.get(name).getAsString()) : null;
  }

  static boolean has(JsonObject parent, String name) {
    return parent.has(name) && !parent.get(name).isJsonNull();
  }
}
