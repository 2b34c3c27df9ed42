package org.springframework.kafka.test;

import org.springframework.kafka.test.core.BrokerAddress;
import weir.testing.Broker;
import weir.testing.Shutdown;
import weir.testing.Weir;
import weir.testing.spring.Cluster;

/**
 * The brokers that Spring for Apache Kafka 3 starts for {@code @EmbeddedKafka} without {@code kraft
 * = true}. This class takes the place of Spring's own, which starts a ZooKeeper.
 */
public class EmbeddedKafkaZKBroker extends EmbeddedKafkaKraftBroker {
  private int zkPort;

  /** Creates brokers without topics. */
  public EmbeddedKafkaZKBroker(int count) {
    this(count, false);
  }

  /** Creates brokers with topics of two partitions. */
  public EmbeddedKafkaZKBroker(int count, boolean controlledShutdown, String... topics) {
    this(count, controlledShutdown, 2, topics);
  }

  /** Creates brokers with topics. Weir always shuts down in a controlled way. */
  public EmbeddedKafkaZKBroker(
      int count, boolean controlledShutdown, int partitions, String... topics) {
    super(count, partitions, topics);
  }

  /** Sets the ports of the brokers, where 0 is any free port. Only the first can have another. */
  @Override
  public EmbeddedKafkaZKBroker kafkaPorts(int... ports) {
    super.kafkaPorts(ports);
    for (int i = 1; i < ports.length; i++) {
      if (ports[i] != 0) {
        throw new IllegalArgumentException(
            "with Weir, only the first broker can have a fixed port, not the one on " + ports[i]);
      }
    }
    if (ports[0] != 0) {
      brokerProperty("listeners", "PLAINTEXT://127.0.0.1:" + ports[0]);
    }
    return this;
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

  private Weir weir() {
    return Cluster.weirAt(getBrokersAsString());
  }

  /** Has no effect: there is no ZooKeeper. */
  public EmbeddedKafkaZKBroker zkPort(int port) {
    zkPort = port;
    return this;
  }

  /** Returns the port that {@link #zkPort} has set. */
  public int getZkPort() {
    return zkPort;
  }

  /** Has no effect: there is no ZooKeeper. */
  public EmbeddedKafkaZKBroker zkConnectionTimeout(int milliseconds) {
    return this;
  }

  /** Has no effect: there is no ZooKeeper. */
  public EmbeddedKafkaZKBroker zkSessionTimeout(int milliseconds) {
    return this;
  }
}
