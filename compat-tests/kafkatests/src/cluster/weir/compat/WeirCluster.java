package weir.compat;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import kafka.server.ControllerServer;
import kafka.server.KafkaBroker;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.FeatureUpdate;
import org.apache.kafka.clients.admin.FeatureUpdate.UpgradeType;
import org.apache.kafka.clients.admin.UpdateFeaturesOptions;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.requests.ApiVersionsRequest;
import org.apache.kafka.common.requests.ApiVersionsResponse;
import org.apache.kafka.common.test.ClusterInstance;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.apache.kafka.common.test.api.Type;
import org.apache.kafka.server.common.MetadataVersion;
import org.apache.kafka.server.fault.FaultHandlerException;
import org.apache.kafka.server.log.remote.storage.LocalTieredStorage;
import org.opentest4j.TestAbortedException;

/** The cluster of Weir processes that a test of Kafka runs on. */
public final class WeirCluster implements ClusterInstance {
    private static final long START_MS = 60_000;
    private static int lastPort = 20_000; // the network namespace is ours

    private final ClusterConfig config;
    private final boolean combined;
    private final Security security;
    final Ask ask;
    private final String clusterId = Uuid.randomUuid().toString();
    private final SortedMap<Integer, Node> nodes = new TreeMap<>();
    private final Map<Integer, KafkaBroker> brokers = new HashMap<>();
    private final Map<Integer, ControllerServer> controllers = new HashMap<>();
    private final Path dir;
    final Tier tier; // null without tiered storage
    private boolean started;
    private boolean stopped;

    public WeirCluster(ClusterConfig config, boolean combined) {
        this.config = released(config);
        this.combined = combined;
        security = new Security(config);
        ask = new Ask(security);
        try {
            dir = Files.createTempDirectory("weir");
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        for (int i = 0; i < config.numBrokers(); i++) {
            Node node = new Node(i, true, combined && i < config.numControllers());
            for (int d = 0; d < config.numDisksPerBroker(); d++) node.logDirs.add(dir + "/broker" + i + "-" + d);
            nodes.put(i, node);
        }
        for (int i = 0; i < config.numControllers(); i++) {
            int id = combined ? i : 3000 + i; // as in Kafka's own clusters
            if (nodes.containsKey(id)) continue;
            Node node = new Node(id, false, true);
            node.logDirs.add(dir + "/controller" + id);
            nodes.put(id, node);
        }
        tier = tier(config.serverProperties());
        for (Node node : nodes.values()) {
            if (tier != null) node.httpPort = ++lastPort;
            if (node.broker) node.port = ++lastPort;
            if (node.controller) node.controllerPort = ++lastPort;
        }
        nodes.values().forEach(node -> configure(node, node.broker));
        nodes.values().forEach(node -> {
            if (node.broker) brokers.put(node.id, Doubles.broker(this, node));
            if (node.controller) controllers.put(node.id, Doubles.controller(this, node));
        });
    }

    private Tier tier(Map<String, String> settings) {
        if (!"true".equals(settings.get("remote.log.storage.system.enable"))) return null;
        String folder = settings.getOrDefault(folderKey(settings), dir + "/store");
        return new Tier(this, folder, dir.resolve("tier"));
    }

    private static String folderKey(Map<String, String> settings) {
        return settings.getOrDefault("remote.log.storage.manager.impl.prefix", "rsm.config.") + "dir";
    }

    /** By default, Kafka's tests ask for the metadata version of Kafka's next release. */
    private static ClusterConfig released(ClusterConfig config) {
        if (config.metadataVersion().compareTo(MetadataVersion.LATEST_PRODUCTION) <= 0) return config;
        return ClusterConfig.builder(config).setMetadataVersion(MetadataVersion.LATEST_PRODUCTION).build();
    }

    private void configure(Node node, boolean broker) {
        String client = clientListener().value(), controller = controllerListenerName().value();
        Map<String, String> settings = node.settings;
        settings.clear();
        settings.put("listener.security.protocol.map",
            client + ":" + config.brokerSecurityProtocol() + "," + controller + ":" + config.controllerSecurityProtocol());
        settings.put("log.cleaner.dedupe.buffer.size", "2097152"); // as in Kafka's own clusters
        settings.put("log.cleaner.backoff.ms", "100"); // Compaction waits for it
        settings.putAll(security.settings());
        settings.putAll(config.serverProperties());
        settings.putAll(config.perServerOverrideProperties().getOrDefault(node.id, Map.of()));
        List<String> roles = new ArrayList<>(), listeners = new ArrayList<>();
        if (broker) {
            roles.add("broker");
            listeners.add(client + "://localhost:" + node.port);
        }
        if (node.controller) {
            roles.add("controller");
            listeners.add(controller + "://localhost:" + node.controllerPort);
        }
        if (tier != null) {
            settings.put("http.listeners", "localhost:" + node.httpPort); // Tier reads the metrics
            settings.put("remote.log.storage.manager.class.name", LocalTieredStorage.class.getName()); // also where a test needs no store
            settings.putIfAbsent("replica.fetch.max.bytes", "1"); // one batch at a time, so followers end segments where leaders do
            settings.putIfAbsent(folderKey(settings), dir + "/store");
        }
        settings.put("node.id", String.valueOf(node.id));
        settings.put("process.roles", String.join(",", roles));
        settings.put("log.dirs", String.join(",", node.logDirs));
        settings.put("listeners", String.join(",", listeners));
        settings.put("inter.broker.listener.name", client);
        settings.put("controller.listener.names", controller);
        settings.put("controller.quorum.voters", nodes.values().stream().filter(n -> n.controller)
            .map(n -> n.id + "@localhost:" + n.controllerPort).collect(Collectors.joining(",")));
        settings.putAll(node.overrides);
    }

    private void launch(Node node) {
        node.launch(dir, clusterId, security.environment());
    }

    @Override
    public void start() {
        if (started) return;
        started = true;
        nodes.values().forEach(this::launch);
        waitForReadyBrokers();
        updateFeatures();
        if (tier != null) tier.start();
    }

    /**
     * Brings the features to the levels that the test asks for. Only metadata.version stays the
     * newest: every new cluster of Weir has that, and it cannot go down.
     */
    private void updateFeatures() {
        ApiVersionsResponse versions = ask.send(new ApiVersionsRequest.Builder().build(), anyPort());
        Map<String, FeatureUpdate> updates = new HashMap<>();
        config.features().forEach((feature, level) -> {
            String name = feature.featureName();
            var supported = versions.data().supportedFeatures().find(name);
            if (level > (supported == null ? 0 : supported.maxVersion())) throw new TestAbortedException("needs " + name + "=" + level);
            var finalized = versions.data().finalizedFeatures().find(name);
            int now = finalized == null ? 0 : finalized.maxVersionLevel();
            if (now != level) updates.put(name, new FeatureUpdate(level, now > level ? UpgradeType.SAFE_DOWNGRADE : UpgradeType.UPGRADE));
        });
        if (updates.isEmpty()) return;
        try (Admin admin = admin()) {
            admin.updateFeatures(updates, new UpdateFeaturesOptions()).all().get(START_MS, TimeUnit.MILLISECONDS);
        } catch (Exception e) {
            throw new IllegalStateException("cannot update the features " + updates, e);
        }
    }

    @Override
    public void waitForReadyBrokers() {
        int count = (int) nodes.values().stream().filter(n -> n.serves()).count();
        nodes.values().stream().filter(n -> n.broker).forEach(n -> await(n, () -> ask.brokers(n.port) >= count));
    }

    interface Condition {
        boolean holds();
    }

    /** Waits until the broker answers, and a condition holds. */
    private void await(Node node, Condition ready) {
        long end = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(START_MS);
        RuntimeException last = null;
        while (node.running() && System.nanoTime() < end) {
            try {
                if (ready.holds()) return;
                Thread.sleep(20);
            } catch (IllegalStateException e) {
                last = e; // not listening yet
            } catch (InterruptedException e) {
                throw new IllegalStateException("interrupted while node " + node.id + " starts", e);
            }
        }
        throw new IllegalStateException("node " + node.id + " is not ready; the end of its log:\n" + node.logTail(), last);
    }

    @Override
    public void stop() {
        if (stopped) return;
        stopped = true;
        if (tier != null) tier.stop();
        nodes.values().parallelStream().forEach(Node::stop);
        try (Stream<Path> files = Files.walk(dir)) {
            files.sorted(Comparator.reverseOrder()).map(Path::toFile).forEach(File::delete);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void shutdownBroker(int id) {
        Node node = node(id);
        node.stop();
        if (!node.controller) return;
        // Kafka stops the broker of a combined node alone. A process of Weir stops as a whole, and
        // the next one is the controller.
        configure(node, false);
        launch(node);
        await(node, () -> ask.controller(node.controllerPort));
    }

    @Override
    public void startBroker(int id) {
        Node node = node(id);
        if (!node.serves()) node.stop();
        configure(node, true);
        launch(node);
        await(node, () -> ask.knowsBroker(node.port, id));
    }

    @Override
    public void restartBroker(int id, Map<String, Object> overrides) {
        Node node = node(id);
        node.stop();
        overrides.forEach((key, value) -> node.overrides.put(key, String.valueOf(value)));
        startBroker(id);
    }

    @Override
    public void restartBrokersWithSwappedClientListenerPorts(int a, int b) {
        List<Node> both = List.of(node(a), node(b));
        both.forEach(Node::stop);
        int port = both.get(0).port;
        both.get(0).port = both.get(1).port;
        both.get(1).port = port;
        both.forEach(node -> configure(node, true));
        both.forEach(this::launch);
        both.forEach(node -> startBroker(node.id));
    }

    private Node node(int id) {
        if (!brokers.containsKey(id)) throw new IllegalArgumentException("no broker " + id);
        return nodes.get(id);
    }

    /** The port of a broker that runs. */
    int anyPort() {
        return nodes.values().stream().filter(n -> n.serves()).findFirst()
            .orElseThrow(() -> new IllegalStateException("no broker runs")).port;
    }

    int port(int broker) {
        return node(broker).port;
    }

    @Override
    public String bootstrapServers() {
        return nodes.values().stream().filter(n -> n.broker).map(n -> "localhost:" + n.port).collect(Collectors.joining(","));
    }

    @Override
    public String bootstrapControllers() {
        return nodes.values().stream().filter(n -> n.controller).map(n -> "localhost:" + n.controllerPort).collect(Collectors.joining(","));
    }

    @Override
    public Map<Integer, KafkaBroker> brokers() {
        return brokers;
    }

    @Override
    public Map<Integer, ControllerServer> controllers() {
        return controllers;
    }

    @Override
    public Set<Integer> controllerIds() {
        return controllers.keySet();
    }

    @Override
    public boolean started() {
        return started;
    }

    @Override
    public boolean stopped() {
        return stopped;
    }

    @Override
    public ListenerName clientListener() {
        return config.brokerListenerName();
    }

    @Override
    public ListenerName controllerListenerName() {
        return config.controllerListenerName();
    }

    @Override
    public String clusterId() {
        return clusterId;
    }

    /** With tiered storage, the client creates topics whose segments end as Kafka's do. */
    @Override
    public Admin admin(Map<String, Object> settings, boolean controllers) {
        Admin admin = ClusterInstance.super.admin(settings, controllers);
        return tier == null ? admin : Segments.limit(admin);
    }

    @Override
    public Map<String, Object> setClientSslConfig(Map<String, Object> settings) {
        return security.clientSettings(settings);
    }

    @Override
    public Type type() {
        return combined ? Type.CO_KRAFT : Type.KRAFT;
    }

    @Override
    public ClusterConfig config() {
        return config;
    }

    @Override
    public Optional<FaultHandlerException> firstFatalException() {
        return Optional.empty();
    }

    @Override
    public Optional<FaultHandlerException> firstNonFatalException() {
        return Optional.empty();
    }
}
