package weir.testing.spring;

import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import weir.testing.Weir;

/**
 * Brokers of Weir for {@code @EmbeddedKafka}. The subclasses have the names by which Spring knows
 * Kafka's own class. Spring calls the methods in the order in which they are here.
 */
public abstract class Cluster implements AutoCloseable {
  /** By bootstrap servers, because the type of Spring's getCluster() differs between releases. */
  private static final Map<String, Weir> RUNNING = new ConcurrentHashMap<>();

  private final int number;
  private final Map<String, Object> settings;
  private Weir kafka;

  /** Creates a cluster, which has not started yet. */
  protected Cluster(int number, Map<String, Object> settings) {
    this.number = number;
    this.settings = new TreeMap<>(settings);
    // Spring names a folder here that it does not remove. The brokers remove their own.
    this.settings.remove("log.dir");
  }

  /** Returns the brokers for {@code EmbeddedKafkaBroker.getBrokersAsString()}. */
  public static Weir weirAt(String bootstrapServers) {
    Weir kafka = RUNNING.get(bootstrapServers);
    if (kafka == null) {
      throw new IllegalStateException("no embedded broker is running at " + bootstrapServers);
    }
    return kafka;
  }

  /** Has no effect: a broker of Weir formats its folder itself. */
  public void format() {}

  /** Starts the brokers, and returns when clients can connect. */
  public void startup() {
    Weir.Builder brokers = Weir.builder().nodes(number);
    // As in Kafka, an unknown name must not fail the start.
    settings.forEach((name, value) -> brokers.arguments("--override", name + "=" + value));
    kafka = brokers.start();
    RUNNING.put(kafka.bootstrapServers(), kafka);
  }

  /** Has no effect: the brokers are ready when {@link #startup} returns. */
  public void waitForReadyBrokers() {}

  /** Returns the addresses of the brokers. Spring 4.2 calls this method. */
  public String bootstrapServers() {
    return kafka.bootstrapServers();
  }

  /** Returns the settings for a client. Spring 3.3 to 4.1 call this method. */
  public Properties clientProperties() {
    Properties properties = new Properties();
    properties.put("bootstrap.servers", bootstrapServers());
    return properties;
  }

  @Override
  public void close() {
    if (kafka != null) {
      RUNNING.remove(kafka.bootstrapServers(), kafka);
      kafka.close();
    }
  }
}
