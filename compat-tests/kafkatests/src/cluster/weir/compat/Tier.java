package weir.compat;

import java.io.BufferedReader;
import java.io.File;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.net.URL;
import java.net.URLConnection;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArraySet;
import org.apache.kafka.common.TopicIdPartition;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.server.log.remote.storage.LocalTieredStorage;
import org.apache.kafka.server.log.remote.storage.LocalTieredStorageEvent;
import org.apache.kafka.server.log.remote.storage.LocalTieredStorageEvent.EventType;
import org.apache.kafka.server.log.remote.storage.LocalTieredStorageHistory;
import org.apache.kafka.server.log.remote.storage.LocalTieredStorageListener;
import org.apache.kafka.server.log.remote.storage.LocalTieredStorageTraverser;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentFileset;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentFileset.RemoteLogSegmentFileType;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentId;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentMetadata;

/**
 * The store of tiered storage. Kafka's tests ask the store inside each broker what it did. Here the
 * files in the folder of the store show that: docs/reference/formats/object.md describes them.
 */
final class Tier {
    private static final long POLL_MS = 50;

    /** An object with records. */
    private record Segment(File file, RemoteLogSegmentMetadata metadata) {
        TopicPartition partition() {
            return metadata.topicIdPartition().topicPartition();
        }

        long start() {
            return metadata.startOffset();
        }
    }

    private final WeirCluster cluster;
    private final File folder;
    private final Path copies; // of the records, in the format of Kafka's store
    private final Map<File, Segment> segments = new ConcurrentHashMap<>();
    private final Map<Uuid, String> names = new HashMap<>(); // of topics, also of deleted ones
    private final Map<TopicPartition, Integer> leaders = new HashMap<>(); // the last known ones
    private final Set<LocalTieredStorageListener> listeners = new CopyOnWriteArraySet<>();
    private final Map<String, Long> read = new HashMap<>(); // bytes before the latest consumer, by broker and topic
    private final Thread watcher = new Thread(this::watch, "tier");
    private volatile boolean stopped;

    Tier(WeirCluster cluster, String folder, Path copies) {
        this.cluster = cluster;
        this.folder = new File(folder, "weir/" + cluster.clusterId());
        this.copies = copies;
        watcher.setDaemon(true);
    }

    void start() {
        watcher.start();
    }

    void stop() {
        stopped = true;
        try {
            watcher.join();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt(); // the time of the test is over
        }
    }

    private void watch() {
        while (!stopped) {
            try {
                compare(files());
            } catch (IllegalStateException e) {
                // No broker answers at the moment.
            }
            try {
                Thread.sleep(POLL_MS);
            } catch (InterruptedException e) {
                return;
            }
        }
    }

    /** Files with records, which are four folders deep. */
    private Set<File> files() {
        List<File> level = List.of(folder);
        for (int depth = 0; depth < 4; depth++) {
            List<File> next = new ArrayList<>();
            for (File dir : level) {
                File[] files = dir.listFiles();
                if (files != null) next.addAll(List.of(files));
            }
            level = next;
        }
        return Set.copyOf(level);
    }

    /** Tells the listeners which files are new and which are gone. */
    private synchronized void compare(Set<File> now) {
        for (File file : now.stream().filter(f -> !segments.containsKey(f)).sorted().toList()) {
            Segment segment = open(file);
            segments.put(file, segment);
            tell(EventType.COPY_SEGMENT, segment);
        }
        for (File file : Set.copyOf(segments.keySet())) {
            if (!now.contains(file)) tell(EventType.DELETE_SEGMENT, segments.remove(file));
        }
    }

    private Segment open(File file) {
        File partition = file.getParentFile().getParentFile();
        Uuid topic = Uuid.fromString(partition.getParentFile().getName());
        if (!names.containsKey(topic)) cluster.ask.topics(cluster.anyPort()).forEach((name, id) -> names.put(id, name));
        String name = names.get(topic);
        if (name == null) throw new IllegalStateException("the name of the topic " + topic + " is not known yet");
        var id = new RemoteLogSegmentId(new TopicIdPartition(topic, Integer.parseInt(partition.getName()), name), Uuid.randomUuid());
        String[] parts = file.getName().split("-");
        return new Segment(file, new RemoteLogSegmentMetadata(id, Long.parseLong(parts[0]), Long.parseLong(parts[1]) - 1, Long.parseLong(parts[4]),
            0, 0, recordBytes(file), Map.of(Integer.parseInt(parts[2]), Long.parseLong(parts[0]))));
    }

    /** The leader of a partition uploads and deletes. */
    private void tell(EventType type, Segment segment) {
        cluster.ask.partition(cluster.anyPort(), segment.partition()).ifPresent(p -> leaders.put(segment.partition(), p.leaderId()));
        LocalTieredStorageEvent event = event(type, leaders.getOrDefault(segment.partition(), -1), segment);
        listeners.forEach(l -> l.onStorageEvent(event));
    }

    private static LocalTieredStorageEvent event(EventType type, int broker, Segment segment) {
        return LocalTieredStorageEvent.newBuilder(broker, type, 0, segment.metadata.remoteLogSegmentId()).withMetadata(segment.metadata).build();
    }

    private static int recordBytes(File file) {
        try (RandomAccessFile opened = new RandomAccessFile(file, "r")) {
            byte[] footer = new byte[8];
            opened.seek(opened.length() - footer.length);
            opened.readFully(footer);
            return (int) opened.length() - footer.length - ByteBuffer.wrap(footer).order(ByteOrder.LITTLE_ENDIAN).getInt();
        } catch (IOException e) {
            throw new IllegalStateException("the object is gone", e);
        }
    }

    /** What a test takes for the store in a broker. */
    LocalTieredStorage storage(Node node) {
        LocalTieredStorageHistory history = Doubles.stub(LocalTieredStorageHistory.class, Map.of(
            "latestEvent", a -> {
                if (a[0] == EventType.FETCH_SEGMENT) read.put(node.id + topic(a), readBytes(node, topic(a)));
                return Optional.empty();
            },
            "getEvents", a -> a[0] == EventType.FETCH_SEGMENT ? fetched(node, (TopicPartition) a[1]) : List.of()));
        return Doubles.stub(LocalTieredStorage.class, Map.of(
            "brokerId", a -> node.id,
            "addListener", a -> {
                listeners.add((LocalTieredStorageListener) a[0]);
                return null;
            },
            "getHistory", a -> history,
            "traverse", a -> {
                traverse((LocalTieredStorageTraverser) a[0]);
                return null;
            }));
    }

    private static String topic(Object[] arguments) {
        return ((TopicPartition) arguments[1]).topic();
    }

    /**
     * An event for each object that the broker has read for the latest consumer. The consumer has
     * read to the end, so the number of bytes tells which objects these are.
     */
    private List<LocalTieredStorageEvent> fetched(Node node, TopicPartition partition) {
        long left = readBytes(node, partition.topic()) - read.getOrDefault(node.id + partition.topic(), 0L);
        List<LocalTieredStorageEvent> events = new ArrayList<>();
        for (Segment segment : sorted(partition, Comparator.comparingLong(Segment::start).reversed())) {
            if (left <= 0) break;
            events.add(event(EventType.FETCH_SEGMENT, node.id, segment));
            left -= segment.metadata.segmentSizeInBytes();
        }
        if (left > 0) throw new AssertionError("the broker has read " + left + " bytes more than the store has");
        return events;
    }

    private List<Segment> sorted(TopicPartition partition, Comparator<Segment> order) {
        return segments.values().stream().filter(s -> s.partition().equals(partition)).sorted(order).toList();
    }

    /** How many bytes consumers have read from the store through a broker. */
    private static long readBytes(Node node, String topic) {
        String start = "kafka_server_brokertopicmetrics_remotefetchbytes_total{topic=\"" + topic + "\"} ";
        try {
            URLConnection connection = new URL("http://localhost:" + node.httpPort + "/metrics").openConnection();
            connection.setRequestProperty("Connection", "close"); // a connection that stays open has a thread
            try (var lines = new BufferedReader(new InputStreamReader(connection.getInputStream()))) {
                return lines.lines().filter(line -> line.startsWith(start)).mapToLong(line -> (long) Double.parseDouble(line.substring(start.length()))).sum();
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Shows copies of the records in the format of Kafka's store. */
    private synchronized void traverse(LocalTieredStorageTraverser traverser) {
        compare(files());
        segments.values().stream().map(s -> s.metadata.topicIdPartition()).distinct().forEach(traverser::visitTopicIdPartition);
        for (Segment segment : segments.values()) {
            RemoteLogSegmentFileset files = RemoteLogSegmentFileset.openFileset(copies.toFile(), segment.metadata);
            try (var in = Files.newInputStream(segment.file.toPath())) {
                Files.write(files.getFile(RemoteLogSegmentFileType.SEGMENT).toPath(), in.readNBytes(segment.metadata.segmentSizeInBytes()));
            } catch (IOException e) {
                continue; // deleted at this moment
            }
            traverser.visitSegment(files);
        }
    }
}
