package weir.testing;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static weir.testing.BrokerTest.assertContains;
import static weir.testing.BrokerTest.message;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Counts the requests and connections that a stand-in for the control API gets. */
class HttpTest {
  private final List<InetSocketAddress> senders = new CopyOnWriteArrayList<>(); // one for each request
  private HttpServer server;
  private Weir kafka;

  @BeforeEach
  void connect() throws IOException {
    listen(new InetSocketAddress("127.0.0.1", 0));
    String url = "http://127.0.0.1:" + server.getAddress().getPort();
    kafka = Weir.connect(Control.fields("bootstrap_servers", "unused", "control_url", url).toString());
    Findings.forget(url);
  }

  private void listen(InetSocketAddress address) throws IOException {
    server = HttpServer.create(address, 0);
    server.createContext("/", this::respond);
    server.start();
  }

  private void respond(HttpExchange exchange) throws IOException {
    String request = new String(exchange.getRequestBody().readAllBytes(), UTF_8);
    senders.add(exchange.getRemoteAddress());
    if (!request.contains("lost")) {
      byte[] body = "{records: [{partition: 0, offset: 0}]}".getBytes(UTF_8);
      exchange.getResponseHeaders().set("Content-Type", "application/json");
      exchange.sendResponseHeaders(request.contains("rejected") ? 409 : 200, body.length);
      exchange.getResponseBody().write(body);
    }
    exchange.close();
  }

  @AfterEach
  void stop() {
    server.stop(0);
  }

  @Test
  void callsShareOneConnection() {
    kafka.produce("orders", "tea");
    message(() -> kafka.produce("rejected", "tea"));
    kafka.produce("orders", "tea");
    assertEquals(3, senders.size());
    assertEquals(1, Set.copyOf(senders).size());
  }

  @Test
  void manyRecordsTakeOneRequest() {
    kafka.produceMany(Collections.nCopies(1000, NewRecord.to("orders")));
    assertEquals(1, senders.size());
  }

  @Test
  void connectionThatWasClosedWhileIdleIsReplaced() throws IOException {
    kafka.produce("orders", "tea");
    InetSocketAddress address = server.getAddress();
    stop();
    listen(address);
    kafka.produce("orders", "tea");
    assertEquals(2, senders.size());
  }

  @Test
  void writeWithoutAResponseIsNotSentAgain() {
    kafka.produce("orders", "tea");
    assertContains("does not respond", message(() -> kafka.produce("lost", "tea")));
    assertEquals(2, senders.size());
  }
}
