package weir.testing;

import static weir.testing.Control.fields;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import com.google.gson.JsonParseException;
import com.google.gson.JsonParser;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;

/**
 * A Kafka broker for tests. {@link #start()} starts a broker, which ends with the JVM at the
 * latest. {@link #connect()} uses a broker that already runs.
 */
public final class Weir implements AutoCloseable {
  /** Stands for all brokers in {@link #stopBroker}, {@link #startBroker} and {@link #restartBroker}. */
  public static final int ALL_BROKERS = -1;

  private static final String ADDRESSES = "WEIR_ADDRESSES";

  private final JsonObject addresses;
  private final BrokerProcess process; // null if the broker already ran
  private final RestProxy proxy; // null if the broker has none
  private final Control control; // null if the broker has none
  private final List<Fault> faults = new CopyOnWriteArrayList<>(); // not removed yet

  private Weir(JsonObject addresses, BrokerProcess process) {
    this.addresses = addresses;
    this.process = process;
    this.proxy = restUrl() == null ? null : new RestProxy(restUrl());
    this.control = controlUrl() == null ? null : new Control(controlUrl());
    Findings.watch(controlUrl());
  }

  /** Starts a broker with the default settings. */
  public static Weir start() {
    return builder().start();
  }

  /** Returns a builder for a broker with other settings. */
  public static Builder builder() {
    return new Builder();
  }

  /**
   * Uses the broker in the variable {@code WEIR_ADDRESSES}. Its value is the line of JSON that
   * {@code weir broker --ephemeral} prints, or a part of it.
   */
  public static Weir connect() {
    String line = System.getenv(ADDRESSES);
    if (line == null) {
      throw new WeirException("there is no broker: the variable " + ADDRESSES + " is not set");
    }
    return connect(line);
  }

  /** Uses the broker with these addresses, which are JSON as in {@link #connect()}. */
  public static Weir connect(String addresses) {
    try {
      JsonObject parsed = JsonParser.parseString(addresses).getAsJsonObject();
      if (parsed.has("bootstrap_servers")) {
        return new Weir(parsed, null);
      }
    } catch (JsonParseException | IllegalStateException e) {
      // The exception below says what is missing.
    }
    throw new WeirException(
        "the addresses must be JSON such as {\"bootstrap_servers\": \"localhost:9092\"}, not "
            + addresses);
  }

  /** Returns the address for Kafka clients, such as {@code 127.0.0.1:33483}. */
  public String bootstrapServers() {
    return address("bootstrap_servers");
  }

  /** Returns the address of the schema registry, or null. */
  public String schemaRegistryUrl() {
    return address("schema_registry_url");
  }

  /** Returns the address of the REST proxy, or null. */
  public String restUrl() {
    return address("rest_url");
  }

  /** Returns the address of the web console, or null. */
  public String consoleUrl() {
    return address("console_url");
  }

  /** Returns the address of the control API, or null. */
  public String controlUrl() {
    return address("control_url");
  }

  String address(String name) {
    return Control.has(addresses, name) ? addresses.get(name).getAsString() : null;
  }

  /** Returns a new map with the configs that kafka-clients needs to connect and authenticate. */
  public Map<String, Object> clientConfig() {
    Map<String, Object> config = new TreeMap<>();
    config.put("bootstrap.servers", bootstrapServers());
    if (Control.has(addresses, "client_config")) {
      config.putAll(strings(addresses.getAsJsonObject("client_config"), "java"));
    }
    return config;
  }

  /**
   * Returns a new map that shortens the timers of a consumer with the classic group protocol to
   * 100 ms or less. Quicker commits leave fewer records to redeliver after a crash.
   */
  public static Map<String, Object> quickConsumerConfig() {
    return quickConsumerConfig("classic");
  }

  /**
   * Like {@link #quickConsumerConfig()}, for this {@code group.protocol}, which the map does not set.
   * Only the classic protocol gets quicker commits.
   */
  public static Map<String, Object> quickConsumerConfig(String groupProtocol) {
    Map<String, Object> config = new TreeMap<>();
    config.put("metadata.max.age.ms", "100");
    config.put("retry.backoff.ms", "10"); // a KIP-848 consumer waits for it while it joins
    if (groupProtocol.equalsIgnoreCase("classic")) {
      config.put("heartbeat.interval.ms", "100"); // KIP-848 and share consumers reject it
      // A classic consumer commits in poll(), before it takes the next records. A KIP-848 consumer's
      // background thread can commit the records that poll() has just returned.
      config.put("auto.commit.interval.ms", "100");
    }
    return config;
  }

  /**
   * Returns those of {@code protocol}, {@code mechanism}, {@code username}, {@code password} and
   * {@code ca_file} that apply. The map is empty without {@link Builder#secure}.
   */
  public Map<String, String> security() {
    return strings(addresses, "security");
  }

  private static Map<String, String> strings(JsonObject parent, String name) {
    Map<String, String> all = new TreeMap<>();
    if (Control.has(parent, name)) {
      parent.getAsJsonObject(name).entrySet().forEach(e -> all.put(e.getKey(), e.getValue().getAsString()));
    }
    return all;
  }

  /** Creates a topic with a name that no other topic has, and returns the name. */
  public String createTopic() {
    return createTopic("topic-" + UUID.randomUUID(), 1);
  }

  /** Creates a topic, and returns its name. */
  public String createTopic(String name, int partitions) {
    return createTopic(name, partitions, Map.of());
  }

  /** Creates a topic with settings such as {@code cleanup.policy}, and returns its name. */
  public String createTopic(String name, int partitions, Map<String, String> settings) {
    if (control != null) {
      return createTopic(name, partitions, 0, settings);
    }
    rest().createTopic(name, partitions, settings);
    return name;
  }

  /** Creates a topic, and returns its name. A replication factor of 0 is the broker's default. */
  public String createTopic(
      String name, int partitions, int replicationFactor, Map<String, String> config) {
    JsonObject request =
        fields(
            "topic", name,
            "partitions", partitions,
            "replication_factor", replicationFactor,
            "config", new TreeMap<>(config));
    control("a replication factor").call("topics/create", request);
    return name;
  }

  /** Writes a record without a key. */
  public void produce(String topic, String value) {
    produce(topic, null, value);
  }

  /** Writes a record. The key and the value can be null. */
  public void produce(String topic, String key, String value) {
    produce(topic, KafkaRecord.bytes(key), KafkaRecord.bytes(value));
  }

  /** Writes a record. The key and the value can be null. */
  public void produce(String topic, byte[] key, byte[] value) {
    produce(NewRecord.to(topic).key(key).value(value));
  }

  /** Writes a record, which can have headers, a timestamp and a partition. */
  public Written produce(NewRecord record) {
    return produceMany(List.of(record)).get(0);
  }

  /**
   * Writes records, and returns their partitions and offsets in the same order. It takes one
   * request, and a further one wherever the topic, the partitioner or the use of JSON changes.
   */
  public List<Written> produceMany(List<NewRecord> records) {
    List<NewRecord> all = List.copyOf(records);
    List<Written> written = new ArrayList<>();
    int start = 0;
    for (int end = 1; end <= all.size(); end++) {
      if (end == all.size() || !all.get(end).target().equals(all.get(start).target())) {
        written.addAll(write(all.subList(start, end)));
        start = end;
      }
    }
    return written;
  }

  /** Writes records that have the same target. */
  private List<Written> write(List<NewRecord> records) {
    if (control == null) {
      return rest().produce(records.get(0).topic, records);
    }
    JsonArray encoded = new JsonArray();
    records.forEach(record -> encoded.add(record.forControl()));
    JsonObject request = records.get(0).target();
    request.add("records", encoded);
    JsonObject response = control.call("records/write", request);
    if (Control.has(response, "warnings")) {
      response.getAsJsonArray("warnings").forEach(text -> System.err.println("weir-testing: " + text.getAsString()));
    }
    return Control.list(response, "records", Written::new);
  }

  /** Returns the committed records of a topic, by partition and offset. */
  public List<KafkaRecord> records(String topic) {
    return records(topic, 0, Control.TIMEOUT);
  }

  /** Returns the committed records of a topic as soon as it has so many of them. */
  public List<KafkaRecord> records(String topic, int count, Duration timeout) {
    if (control == null) {
      return rest().waitForRecords(topic, count, timeout);
    }
    // The timeout limits only the wait: even a timeout of zero returns what is already there.
    List<KafkaRecord> found = records(count > 0 ? Query.of(topic).missingOk() : Query.of(topic));
    return found.size() >= count ? found : records(Query.of(topic).count(count).timeout(timeout));
  }

  /** Returns the records that a query selects, by partition and offset. */
  public List<KafkaRecord> records(Query query) {
    JsonObject response = control("records(Query)").call("records/read", query.fields, query.timeout);
    return Control.list(response, "records", KafkaRecord::new);
  }

  /** Runs retention and compaction on a topic now. */
  public void clean(String topic) {
    control("clean()").call("topics/clean", fields("topic", topic));
  }

  /** Returns a handle for a consumer group, which need not exist yet. */
  public Group group(String id) {
    return new Group(control("group()"), id, null);
  }

  /**
   * Injects a fault. Unless it is optional, it must have fired when it is removed: by {@link
   * Fault#close()}, {@link #reset()}, {@link #close()}, or the end of a test with {@link WeirTest}.
   */
  public Fault fault(FaultSpec spec) {
    Fault fault = new Fault(control("fault()"), spec, faults::remove);
    faults.add(fault);
    return fault;
  }

  /** Returns the broker's descriptions of all faults that were not removed. */
  public List<String> faults() {
    JsonObject response = control("faults()").call("faults/list", fields());
    return Control.list(response, "faults", fault -> fault.get("description").getAsString());
  }

  /** Returns the mistakes of clients that the brokers have seen. If some may be missing, it prints why. */
  public List<Finding> findings() {
    JsonObject response = control("findings()").call("findings/list", fields());
    response
        .getAsJsonArray("gaps")
        .forEach(gap -> System.err.println("weir-testing: findings may be missing from " + gap.getAsString()));
    return Control.list(response, "findings", Finding::new);
  }

  List<Fault> ownFaults() {
    return new ArrayList<>(faults);
  }

  /** Returns the brokers of the cluster, by node id. */
  public List<Broker> brokers() {
    return Control.list(control("brokers()").call("brokers/list", fields()), "brokers", Broker::new);
  }

  /** Stops a broker or {@link #ALL_BROKERS}, and returns when the others have taken over. */
  public void stopBroker(int id, Shutdown how) {
    control("stopBroker()").call("brokers/stop", fields("broker", node(id), "crash", how == Shutdown.CRASH));
  }

  /** Starts a stopped broker or {@link #ALL_BROKERS}, with the same ports and data. */
  public void startBroker(int id) {
    control("startBroker()").call("brokers/start", fields("broker", node(id)));
  }

  /** Stops and starts a broker or {@link #ALL_BROKERS}. */
  public void restartBroker(int id, Shutdown how) {
    control("restartBroker()").call("brokers/restart", fields("broker", node(id), "crash", how == Shutdown.CRASH));
  }

  private static Integer node(int id) {
    return id == ALL_BROKERS ? null : id;
  }

  /** Makes another running broker the leader of a partition, and returns its id. */
  public int moveLeader(String topic, int partition) {
    return moveLeader(topic, partition, null);
  }

  /** Makes a broker the leader of a partition, and returns its id. */
  public int moveLeader(String topic, int partition, Integer broker) {
    JsonObject request = fields("topic", topic, "partition", partition, "broker", broker);
    return control("moveLeader()").call("leaders/move", request).get("broker").getAsInt();
  }

  /** Fences a transactional producer as a new instance would, and aborts its open transaction. */
  public void fenceProducer(String transactionalId) {
    control("fenceProducer()").call("producers/fence", fields("transactional_id", transactionalId));
  }

  private Control control(String feature) {
    if (control == null) {
      throw needsControl(feature);
    }
    return control;
  }

  static WeirException needsControl(String feature) {
    return new WeirException(
        feature + " needs the control API, and this broker has no control_url: use a newer weir, "
            + "or add control_url to " + ADDRESSES);
  }

  private RestProxy rest() {
    if (proxy == null) {
      throw new WeirException(
          "topics and records need the control API or a REST proxy, and this broker has no "
              + "control_url and no rest_url");
    }
    return proxy;
  }

  /** Reports whether {@link #reset()} works. */
  public boolean canReset() {
    return address("reset_url") != null;
  }

  /**
   * Removes all topics, records and faults, starts stopped brokers, and loads the fixtures again.
   *
   * @throws AssertionError after the reset, if a fault never fired
   */
  public void reset() {
    resetWith("");
  }

  /** Like {@link #reset()}, and also removes the group members that are still connected. */
  public void resetAllMembers() {
    resetWith("?members=all");
  }

  private void resetWith(String query) {
    if (!canReset()) {
      throw new WeirException("this broker cannot be reset: it has no reset_url");
    }
    Http.send("POST", address("reset_url") + query, null, Http.JSON);
    Fault.removeAll(ownFaults());
  }

  /** Returns what the broker has logged, if this object has started it. */
  public String log() {
    return process == null ? "" : process.log();
  }

  /**
   * Removes this object's faults. If it has started the broker, it stops it and removes its data.
   *
   * @throws AssertionError after the broker has stopped, if a fault never fired
   */
  @Override
  public void close() {
    try {
      Fault.removeAll(ownFaults());
    } finally {
      if (process != null) {
        Findings.closing(controlUrl());
        process.stop();
      }
    }
  }

  /** The settings of a broker. */
  public static final class Builder {
    private final List<String> arguments = new ArrayList<>(List.of("broker", "--ephemeral"));
    private Path program;
    private boolean inheritEnv;
    private Duration timeout = Duration.ofMinutes(1);

    private Builder() {}

    /** Sets a folder with the topics and records that the broker begins with. */
    public Builder fixtures(Path folder) {
      return arguments("--fixtures", folder.toString());
    }

    /** Sets the release of Kafka to behave like, such as {@code 2.8}. */
    public Builder emulate(String release) {
      return arguments("--emulate", release);
    }

    /** Sets the number of brokers, which form a cluster. */
    public Builder nodes(int number) {
      return arguments("--nodes", Integer.toString(number));
    }

    /** Sets a config of the broker, such as {@code num.partitions}. An unknown name fails the start. */
    public Builder setting(String name, Object value) {
      if (value == null || value instanceof Collection || value instanceof Map || value instanceof Object[]) {
        System.err.println("weir-testing: " + name + " must be a string, a number or a boolean, not " + value);
      }
      return arguments("--set", name + "=" + value);
    }

    /** Requires {@code sasl}, {@code tls} or {@code both}. Clients use {@link Weir#clientConfig()}. */
    public Builder secure(String mode) {
      return arguments("--secure", mode);
    }

    /**
     * Sets whether the broker reads settings from the variables {@code KAFKA_*}, {@code WEIR_*} and
     * {@code CLUSTER_ID}. By default it does not, because they are meant for other programs.
     */
    public Builder inheritEnv(boolean inherit) {
      inheritEnv = inherit;
      return this;
    }

    /** Adds arguments for {@code weir broker}. */
    public Builder arguments(String... more) {
      arguments.addAll(List.of(more));
      return this;
    }

    /**
     * Sets the program {@code weir}. The default is the one in the variable {@code WEIR_BINARY}, in
     * the jar for this platform or in the {@code PATH}.
     */
    public Builder program(Path file) {
      program = file;
      return this;
    }

    /** Sets how long the start can take. */
    public Builder timeout(Duration limit) {
      timeout = limit;
      return this;
    }

    /** Starts the broker, and returns when clients can connect. */
    public Weir start() {
      List<String> command = new ArrayList<>();
      command.add((program == null ? Program.find() : program).toString());
      command.addAll(arguments);
      BrokerProcess process = new BrokerProcess(command, inheritEnv);
      String line = process.firstLine(timeout);
      Weir kafka = new Weir(JsonParser.parseString(line).getAsJsonObject(), process);
      BrokerProcess.rememberPorts(kafka.bootstrapServers());
      return kafka;
    }
  }
}
