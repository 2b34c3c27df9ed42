package org.springframework.kafka.test;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.AdminClient;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.TopicPartition;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.InitializingBean;
import org.springframework.kafka.test.core.BrokerAddress;
import weir.testing.Broker;
import weir.testing.Shutdown;
import weir.testing.Weir;

/**
 * The brokers that Spring for Apache Kafka 2 starts for {@code @EmbeddedKafka}. This class takes
 * the place of Spring's own, which starts Kafka and a ZooKeeper. It has the methods that do not
 * return an object of Kafka's server.
 */
public class EmbeddedKafkaBroker implements InitializingBean, DisposableBean {
  /** The name of the bean. */
  public static final String BEAN_NAME = "embeddedKafka";

  /** The system property with the addresses. */
  public static final String SPRING_EMBEDDED_KAFKA_BROKERS = "spring.embedded.kafka.brokers";

  /** The system property that names another one for the addresses. */
  public static final String BROKER_LIST_PROPERTY = "spring.embedded.kafka.brokers.property";

  /** How many seconds a change of topics can take, also on a busy machine. */
  public static final int DEFAULT_ADMIN_TIMEOUT = 60;

  /** The default in {@code @EmbeddedKafka}. */
  public static final int DEFAULT_ZK_SESSION_TIMEOUT = 18000;

  /** The default in {@code @EmbeddedKafka}. */
  public static final int DEFAULT_ZK_CONNECTION_TIMEOUT = DEFAULT_ZK_SESSION_TIMEOUT;

  private static final Duration ASSIGNMENT = Duration.ofSeconds(60);

  private final int count;
  private final int partitions;
  private final Set<String> topics = new LinkedHashSet<>();
  private final Map<String, Object> settings = new HashMap<>();
  private String addressProperty = System.getProperty(BROKER_LIST_PROPERTY);
  private int adminTimeout = DEFAULT_ADMIN_TIMEOUT;
  private int zkPort;
  private Weir kafka;

  /** Creates brokers without topics. */
  public EmbeddedKafkaBroker(int count) {
    this(count, false);
  }

  /** Creates brokers with topics of two partitions. */
  public EmbeddedKafkaBroker(int count, boolean controlledShutdown, String... topics) {
    this(count, controlledShutdown, 2, topics);
  }

  /** Creates brokers with topics. Weir always shuts down in a controlled way. */
  public EmbeddedKafkaBroker(
      int count, boolean controlledShutdown, int partitions, String... topics) {
    this.count = count;
    this.partitions = partitions;
    this.topics.addAll(Arrays.asList(topics));
  }

  /** Sets settings of the brokers. */
  public EmbeddedKafkaBroker brokerProperties(Map<String, String> properties) {
    settings.putAll(properties);
    return this;
  }

  /** Sets a setting of the brokers. */
  public EmbeddedKafkaBroker brokerProperty(String property, Object value) {
    settings.put(property, value);
    return this;
  }

  /** Sets the ports of the brokers, where 0 is any free port. Only the first can have another. */
  public EmbeddedKafkaBroker kafkaPorts(int... ports) {
    if (ports.length != count) {
      throw new IllegalArgumentException(count + " brokers need " + count + " ports");
    }
    for (int i = 1; i < ports.length; i++) {
      if (ports[i] != 0) {
        throw new IllegalArgumentException(
            "with Weir, only the first broker can have a fixed port, not the one on " + ports[i]);
      }
    }
    if (ports[0] != 0) {
      settings.put("listeners", "PLAINTEXT://127.0.0.1:" + ports[0]);
    }
    return this;
  }

  /** Sets a system property that gets the addresses too. */
  public EmbeddedKafkaBroker brokerListProperty(String name) {
    addressProperty = name;
    return this;
  }

  /** Sets how many seconds a change of topics can take. */
  public EmbeddedKafkaBroker adminTimeout(int seconds) {
    adminTimeout = seconds;
    return this;
  }

  /** Sets how many seconds a change of topics can take. */
  public void setAdminTimeout(int seconds) {
    adminTimeout = seconds;
  }

  /** Has no effect: there is no ZooKeeper. */
  public EmbeddedKafkaBroker zkPort(int port) {
    zkPort = port;
    return this;
  }

  /** Has no effect: there is no ZooKeeper. */
  public void setZkPort(int port) {
    zkPort = port;
  }

  /** Returns the port that {@link #zkPort} has set. */
  public int getZkPort() {
    return zkPort;
  }

  /** Has no effect: there is no ZooKeeper. */
  public EmbeddedKafkaBroker zkConnectionTimeout(int milliseconds) {
    return this;
  }

  /** Has no effect: there is no ZooKeeper. */
  public EmbeddedKafkaBroker zkSessionTimeout(int milliseconds) {
    return this;
  }

  /** Starts the brokers and creates the topics. */
  @Override
  public void afterPropertiesSet() {
    if (kafka != null) {
      return;
    }
    Weir.Builder brokers = Weir.builder().nodes(count);
    settings.putIfAbsent("num.partitions", partitions);
    // As in Kafka, an unknown name must not fail the start.
    settings.forEach((name, value) -> brokers.arguments("--override", name + "=" + value));
    kafka = brokers.start();
    createTopics(newTopics(topics));
    System.setProperty(SPRING_EMBEDDED_KAFKA_BROKERS, getBrokersAsString());
    if (addressProperty != null) {
      System.setProperty(addressProperty, getBrokersAsString());
    }
  }

  /** Ends the brokers. */
  @Override
  public void destroy() {
    System.clearProperty(SPRING_EMBEDDED_KAFKA_BROKERS);
    if (addressProperty != null) {
      System.clearProperty(addressProperty);
    }
    if (kafka != null) {
      kafka.close();
      kafka = null;
    }
  }

  /** Returns the addresses of the brokers, with commas between them. */
  public String getBrokersAsString() {
    return weir().bootstrapServers();
  }

  private Weir weir() {
    if (kafka == null) {
      throw new IllegalStateException("the broker has not started");
    }
    return kafka;
  }

  /** Returns the address of a broker. The first has the index 0. */
  public BrokerAddress getBrokerAddress(int index) {
    return getBrokerAddresses()[index];
  }

  /** Returns the addresses of the brokers. */
  public BrokerAddress[] getBrokerAddresses() {
    return weir().brokers().stream()
        .map(broker -> BrokerAddress.fromAddress(broker.address()))
        .toArray(BrokerAddress[]::new);
  }

  /** Stops the broker with this address. As in Spring, only {@link #restart} starts it again. */
  public void bounce(BrokerAddress address) {
    for (Broker broker : weir().brokers()) {
      if (BrokerAddress.fromAddress(broker.address()).equals(address)) {
        weir().stopBroker(broker.id(), Shutdown.CLEAN);
        return;
      }
    }
    throw new IllegalArgumentException(address + " is not one of the brokers " + getBrokersAsString());
  }

  /** Starts a stopped broker, with the same port and data. The first has the index 0. */
  public void restart(int index) throws Exception {
    weir().startBroker(weir().brokers().get(index).id());
  }

  /** Returns the topics that this object has created. */
  public Set<String> getTopics() {
    return new LinkedHashSet<>(topics);
  }

  /** Returns how many partitions a topic gets. */
  public int getPartitionsPerTopic() {
    return partitions;
  }

  /** Creates topics. */
  public void addTopics(String... names) {
    createTopics(newTopics(Arrays.asList(names)));
  }

  /** Creates topics. */
  public void addTopics(NewTopic... wanted) {
    createTopics(Arrays.asList(wanted));
  }

  /** Creates topics, and returns the error of each, or null. */
  public Map<String, Exception> addTopicsWithResults(String... names) {
    return tryCreateTopics(newTopics(Arrays.asList(names)));
  }

  /** Creates topics, and returns the error of each, or null. */
  public Map<String, Exception> addTopicsWithResults(NewTopic... wanted) {
    return tryCreateTopics(Arrays.asList(wanted));
  }

  private List<NewTopic> newTopics(Collection<String> names) {
    return names.stream()
        .map(name -> new NewTopic(name, partitions, (short) count))
        .collect(Collectors.toList());
  }

  private void createTopics(List<NewTopic> wanted) {
    tryCreateTopics(wanted)
        .forEach(
            (name, error) -> {
              if (error != null) {
                throw new KafkaException("the topic " + name + " could not be created", error);
              }
            });
  }

  private Map<String, Exception> tryCreateTopics(List<NewTopic> wanted) {
    Map<String, Exception> errors = new HashMap<>();
    doWithAdmin(
        admin -> {
          for (Map.Entry<String, KafkaFuture<Void>> topic :
              admin.createTopics(wanted).values().entrySet()) {
            errors.put(topic.getKey(), errorOf(topic.getValue()));
            if (errors.get(topic.getKey()) == null) {
              topics.add(topic.getKey());
            }
          }
        });
    return errors;
  }

  private Exception errorOf(KafkaFuture<Void> change) {
    try {
      change.get(adminTimeout, TimeUnit.SECONDS);
      return null;
    } catch (ExecutionException e) {
      return e.getCause() instanceof Exception ? (Exception) e.getCause() : e;
    } catch (TimeoutException e) {
      return e;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return e;
    }
  }

  /** Passes an admin client to the function. */
  public void doWithAdmin(java.util.function.Consumer<AdminClient> callback) {
    doWithAdminFunction(
        admin -> {
          callback.accept(admin);
          return null;
        });
  }

  /** Passes an admin client to the function, and returns its result. */
  public <T> T doWithAdminFunction(Function<AdminClient, T> callback) {
    try (AdminClient admin =
        AdminClient.create(Collections.singletonMap("bootstrap.servers", getBrokersAsString()))) {
      return callback.apply(admin);
    }
  }

  /** Subscribes a consumer to all topics, at their beginning. */
  public void consumeFromAllEmbeddedTopics(Consumer<?, ?> consumer) {
    consumeFromAllEmbeddedTopics(consumer, false);
  }

  /** Subscribes a consumer to all topics. */
  public void consumeFromAllEmbeddedTopics(Consumer<?, ?> consumer, boolean seekToEnd) {
    consumeFromEmbeddedTopics(consumer, seekToEnd, topics.toArray(new String[0]));
  }

  /** Subscribes a consumer to a topic, at its beginning. */
  public void consumeFromAnEmbeddedTopic(Consumer<?, ?> consumer, String topic) {
    consumeFromEmbeddedTopics(consumer, false, topic);
  }

  /** Subscribes a consumer to a topic. */
  public void consumeFromAnEmbeddedTopic(Consumer<?, ?> consumer, boolean seekToEnd, String topic) {
    consumeFromEmbeddedTopics(consumer, seekToEnd, topic);
  }

  /** Subscribes a consumer to topics, at their beginning. */
  public void consumeFromEmbeddedTopics(Consumer<?, ?> consumer, String... names) {
    consumeFromEmbeddedTopics(consumer, false, names);
  }

  /** Subscribes a consumer to topics, and returns when it has partitions. */
  public void consumeFromEmbeddedTopics(
      Consumer<?, ?> consumer, boolean seekToEnd, String... names) {
    List<String> missing = new ArrayList<>(Arrays.asList(names));
    missing.removeAll(topics);
    if (!missing.isEmpty()) {
      throw new IllegalStateException("these topics were not created here: " + missing);
    }
    boolean[] assigned = {false};
    consumer.subscribe(
        Arrays.asList(names),
        new ConsumerRebalanceListener() {
          @Override
          public void onPartitionsRevoked(Collection<TopicPartition> revoked) {}

          @Override
          public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            assigned[0] = true;
          }
        });
    long end = System.nanoTime() + ASSIGNMENT.toNanos();
    while (!assigned[0] && System.nanoTime() < end) {
      consumer.poll(Duration.ofMillis(100)); // the records come again after the seek
    }
    if (!assigned[0]) {
      throw new IllegalStateException("the consumer has no partitions after " + ASSIGNMENT);
    }
    if (seekToEnd) {
      consumer.seekToEnd(consumer.assignment());
      consumer.assignment().forEach(consumer::position); // now, not at the next poll
    } else {
      consumer.seekToBeginning(consumer.assignment());
    }
  }
}
