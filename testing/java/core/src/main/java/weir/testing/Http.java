package weir.testing;

import com.google.gson.JsonElement;
import com.google.gson.JsonNull;
import com.google.gson.JsonParser;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.List;

/**
 * Sends requests to the broker. The class uses {@link HttpURLConnection}, because {@code
 * java.net.http} passes each request through several threads, and so takes three times as long.
 */
final class Http {
  static final String JSON = "application/json";
  static final int TIMEOUT_MS = 60_000;

  private Http() {}

  /** Sends a request whose body is JSON or null, and returns the JSON of the response. */
  static JsonElement send(String method, String url, JsonElement body, String type) {
    return send(method, url, body, type, TIMEOUT_MS);
  }

  static JsonElement send(String method, String url, JsonElement body, String type, int timeoutMs) {
    HttpURLConnection call;
    int status;
    String text;
    try {
      // A proxy that the JVM uses for other requests does not know the addresses of this machine.
      call = (HttpURLConnection) URI.create(url).toURL().openConnection(Proxy.NO_PROXY);
      call.setRequestMethod(method);
      call.setConnectTimeout(Math.min(TIMEOUT_MS, timeoutMs));
      call.setReadTimeout(timeoutMs);
      call.setRequestProperty(body == null ? "Accept" : "Content-Type", type);
      if (method.equals("POST")) {
        write(call, body == null ? "" : body.toString());
      }
      status = call.getResponseCode();
      text = read(status < 400 ? call.getInputStream() : call.getErrorStream());
    } catch (IOException e) {
      // The path can contain the secret of the control API.
      throw new WeirException(URI.create(url).getAuthority() + " does not respond: " + e, e);
    }
    boolean isJson = call.getContentType() != null && call.getContentType().contains("json");
    JsonElement answer =
        isJson && !text.isEmpty() ? JsonParser.parseString(text) : JsonNull.INSTANCE;
    if (status >= 300) {
      for (String name : List.of("error", "message")) { // of the control API and the REST proxy
        if (answer.isJsonObject() && Control.has(answer.getAsJsonObject(), name)) {
          throw new WeirException(answer.getAsJsonObject().get(name).getAsString());
        }
      }
      throw new WeirException(text.isBlank() ? "HTTP status " + status : text.strip());
    }
    return answer;
  }

  private static void write(HttpURLConnection call, String body) throws IOException {
    byte[] bytes = body.getBytes(StandardCharsets.UTF_8);
    call.setDoOutput(true);
    // Without a fixed length, the JVM can send a request twice, and a topic gets a record twice.
    call.setFixedLengthStreamingMode(bytes.length);
    try (OutputStream out = call.getOutputStream()) {
      out.write(bytes);
    }
  }

  private static String read(InputStream body) throws IOException {
    if (body == null) {
      return "";
    }
    try (body) {
      return new String(body.readAllBytes(), StandardCharsets.UTF_8);
    }
  }
}
