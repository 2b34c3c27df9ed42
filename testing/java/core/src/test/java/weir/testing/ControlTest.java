package weir.testing;

import static java.util.stream.Collectors.toList;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static weir.testing.BrokerTest.assertContains;
import static weir.testing.BrokerTest.message;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;

@WeirTest
class ControlTest {
  static FaultSpec unused() {
    return FaultSpec.on("Produce").topic("unused").disconnect();
  }

  private static KafkaProducer<String, String> producer(Weir kafka, String name, String value) {
    Map<String, Object> config = kafka.clientConfig();
    config.put(name, value);
    return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
  }

  @Test
  void recordsHaveHeadersAndTimestamps(Weir kafka) {
    kafka.createTopic("orders", 7);
    Instant time = Instant.ofEpochMilli(1234);
    NewRecord record = NewRecord.to("orders").partition(2).timestamp(time);
    record.header("a", new byte[] {-1}).header("a", (String) null).header("b", "");
    assertEquals("2@0", kafka.produce(record).toString());

    KafkaRecord found = kafka.records("orders", 1, Duration.ZERO).get(0);
    assertEquals(time, found.timestamp());
    assertEquals("[a=\ufffd, a=null, b=]", found.headers().toString());
    assertEquals(-1, found.headers().get(0).valueBytes()[0]);
    assertEquals(List.of(), kafka.records(Query.of("orders").partition(1)));
    assertEquals(List.of(), kafka.records(Query.of("absent").missingOk()));

    long crc32 = 0xcbf43926L; // of this key
    NewRecord keyed = NewRecord.to("orders").key("123456789").partitioner("crc32");
    assertEquals(crc32 % 7, kafka.produce(keyed).partition());
  }

  @Test
  void manyRecordsHaveResultsInTheirOrder(Weir kafka) {
    kafka.createTopic("orders", 2);
    List<NewRecord> records =
        List.of(
            NewRecord.to("orders").partition(1).value("tea"),
            NewRecord.to("orders").partition(0).value("milk"),
            NewRecord.to("orders").partition(1),
            NewRecord.to("payments").value("5"),
            NewRecord.to("orders").partition(0).value("jam"));
    assertEquals("[1@0, 0@0, 1@1, 0@0, 0@1]", kafka.produceMany(records).toString());
    assertEquals("[payments-0@0: null=5]", kafka.records("payments").toString());
    assertEquals(List.of(), kafka.produceMany(List.of()));
  }

  @Test
  void readableRecords(Weir kafka) {
    String schema = "{'type':'record','name':'Order','fields':[{'name':'id','type':'long'}]}".replace('\'', '"');
    String url = kafka.schemaRegistryUrl() + "/subjects/orders-value/versions";
    Http.send("POST", url, Control.fields("schema", schema), Http.JSON, Http.TIMEOUT_MS);
    String order = "{\"id\":9007199254740993}";
    kafka.produce(NewRecord.to("orders").key("anna").readableValue(order));
    PrintStream original = System.err;
    ByteArrayOutputStream printed = new ByteArrayOutputStream();
    System.setErr(new PrintStream(printed, true));
    try {
      kafka.produce("orders", order);
    } finally {
      System.setErr(original);
    }
    assertContains("subject orders-value has a schema", printed.toString());

    List<KafkaRecord> found = kafka.records(Query.of("orders").readable());
    assertEquals(List.of("anna", order), List.of(found.get(0).key(), found.get(0).readableValue()));
    assertNull(found.get(1).readableValue());
  }

  @Test
  void faultsSkipAndCount(Weir kafka) throws Exception {
    kafka.createTopic("orders", 1);
    kafka.fault(FaultSpec.on("EndTxn").count()).remove();
    Fault requests = kafka.fault(FaultSpec.on("Produce").count());
    Fault fault = kafka.fault(FaultSpec.on("Produce").skip(1).error("NOT_ENOUGH_REPLICAS"));
    try (KafkaProducer<String, String> producer = producer(kafka, "retry.backoff.ms", "10")) {
      for (List<Integer> hits : List.of(List.of(1, 0), List.of(3, 1))) {
        producer.send(new ProducerRecord<>("orders", "tea")).get();
        assertEquals(hits, List.of(requests.hits(), fault.hits()));
      }
    }
  }

  @Test
  void anUnknownFieldSuggestsANewerBinary(Weir kafka) {
    FaultSpec spec = unused();
    spec.fields.addProperty("future", true);
    assertTrue(message(() -> kafka.fault(spec)).contains("older than this package"));
  }

  @Test
  void cleanCompacts(Weir kafka) {
    kafka.createTopic("orders", 1, Map.of("cleanup.policy", "compact"));
    kafka.produce("orders", "17", "tea");
    kafka.produce("orders", "17", "milk");
    kafka.clean("orders");
    assertEquals("[orders-0@1: 17=milk]", kafka.records("orders").toString());
  }

  @Test
  void groupIsDescribedAndDisturbed(Weir kafka) {
    kafka.produce("orders", "tea");
    Map<String, Object> config = kafka.clientConfig();
    config.putAll(Map.of("group.id", "billing", "client.id", "app", "auto.offset.reset", "earliest"));
    config.put("enable.auto.commit", false);
    try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of("orders"));
      assertEquals(1, consumer.poll(Duration.ofMinutes(1)).count());
      Group group = kafka.group("billing");
      assertEquals(OptionalLong.empty(), group.describe().partitions().get(0).committed());
      consumer.commitSync();

      assertEquals("app", group.waitPositions().members().get(0).clientId());
      assertEquals(OptionalLong.of(1), group.waitCaughtUp().partitions().get(0).committed());
      assertContains("timed out", message(() -> group.waitCaughtUp(2, Duration.ofMillis(100))));
      assertContains("timed out", message(() -> group.topics("typo").waitCaughtUp(0, Duration.ofMillis(100))));
      assertContains("nobody", message(() -> group.evict("nobody")));
      group.rebalance();
      group.rewind();
      assertEquals(1, group.describe().partitions().get(0).lag());
      group.rewind("orders", 0, 1L);
      assertTrue(group.describe().partitions().get(0).caughtUp());

      consumer.unsubscribe();
      consumer.subscribe(List.of("orders"));
      kafka.produce("orders", "milk");
      assertEquals(1, consumer.poll(Duration.ofMinutes(1)).count());
      kafka.resetAllMembers();
      assertThrows(KafkaException.class, consumer::commitSync);
      assertContains("billing", message(group::describe));
    }
  }

  @Test
  void hitsOutliveTheFaultAndTheSecuredBroker() throws Exception {
    Fault fault;
    try (Weir kafka = Weir.builder().secure("both").start();
        var producer = producer(kafka, "client.id", "app")) {
      assertNull(kafka.restUrl());
      assertEquals("SASL_SSL", kafka.security().get("protocol"));
      kafka.createTopic("orders", 1);
      FaultSpec spec = FaultSpec.on("Produce").topic("orders").partition(0).clientId("app").times(2);
      spec.broker(kafka.brokers().get(0).id()).delay(Duration.ofMillis(1));
      fault = kafka.fault(spec.error("NOT_ENOUGH_REPLICAS").after());
      assertEquals(1, kafka.faults().size());
      producer.send(new ProducerRecord<>("orders", "tea")).get();
      fault.waitHits(2);
      assertContains("timed out", message(() -> fault.waitHits(3, Duration.ZERO)));
      assertEquals(1, kafka.records("orders").size());
      kafka.reset();
    }
    assertEquals(2, fault.hits());
    assertContains("removed before", message(() -> fault.waitHits(3)));
  }

  @Test
  void faultThatNeverFiredFails(Weir kafka) {
    kafka.fault(unused().optional()).close();
    assertContains("unused", assertThrows(AssertionError.class, kafka.fault(unused())::close).getMessage());
    kafka.fault(unused());
    kafka.fault(unused());
    assertEquals(1, assertThrows(AssertionError.class, kafka::reset).getSuppressed().length);
    assertContains("Produce", message(() -> kafka.fault(FaultSpec.on("Product").disconnect())));

    Weir own = Weir.start();
    own.fault(unused());
    assertThrows(AssertionError.class, own::close);
    assertContains("does not respond", message(own::brokers));
  }

  @Test
  void brokersStopAndLeadersMove() {
    try (Weir kafka = Weir.builder().nodes(3).start()) {
      kafka.createTopic("orders", 1, 3, Map.of());
      int last = kafka.brokers().get(2).id();
      assertEquals(last, kafka.moveLeader("orders", 0, last));
      assertNotEquals(last, kafka.moveLeader("orders", 0));
      kafka.stopBroker(last, Shutdown.CLEAN);
      assertEquals(List.of("running", "running", "stopped"), states(kafka));
      kafka.startBroker(Weir.ALL_BROKERS);
      assertEquals(List.of("running", "running", "running"), states(kafka));
    }
  }

  private static List<String> states(Weir kafka) {
    return kafka.brokers().stream().map(Broker::state).collect(toList());
  }

  @Test
  void fencedProducerCannotCommit(Weir kafka) throws Exception {
    try (var producer = producer(kafka, "transactional.id", "shop")) {
      producer.initTransactions();
      producer.beginTransaction();
      producer.send(new ProducerRecord<>("orders", "tea")).get();
      kafka.fenceProducer("shop");
      assertThrows(KafkaException.class, producer::commitTransaction);
    }
    assertEquals(List.of(), kafka.records("orders"));
  }

  @Test
  void withoutControlUrlTheRestProxyIsUsed(Weir kafka) {
    Weir old =
        Weir.connect(
            Control.fields("bootstrap_servers", kafka.bootstrapServers(), "rest_url", kafka.restUrl())
                .toString());
    old.createTopic("orders", 1);
    old.produce("orders", "tea");
    KafkaRecord found = old.records("orders").get(0);
    assertEquals("tea", found.value());
    List<NewRecord> more = List.of(NewRecord.to("orders").key("17"), NewRecord.to("orders").value(""));
    assertEquals("[0@1, 0@2]", old.produceMany(more).toString());
    assertEquals("[orders-0@1: 17=null, orders-0@2: null=]", kafka.records("orders").subList(1, 3).toString());
    old.createTopic("spread", 8);
    old.createTopic("keyed", 8);
    for (int i = 0; i < 8; i++) {
      assertEquals("0@" + i, old.produce(NewRecord.to("spread").value("tea")).toString());
      NewRecord keyed = NewRecord.to("keyed").key("k".repeat(i));
      assertEquals(kafka.produce(keyed).partition(), old.produce(keyed).partition());
    }
    assertContains("Invalid topics", message(() -> old.produce("orders?", "tea")));
    assertContains("no control_url", message(() -> old.produce(NewRecord.to("orders").header("a", "b"))));
    assertContains("topic missing", message(() -> old.records("missing")));
    assertContains("no control_url", message(found::headers));
    assertContains("no control_url", message(found::timestamp));
    assertContains("no control_url", message(() -> old.group("billing")));
    assertContains("no control_url", message(() -> old.createTopic("more", 1, 1, Map.of())));
  }
}
