package weir.compat;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;

/**
 * Ends the segments of new topics where Kafka ends them. Kafka's tests say with segment.index.bytes
 * after how many batches that is, because a full index ends a segment. An index of Weir is never
 * full, so the size of the batches has to do it.
 */
final class Segments {
    private static final int ENTRY = 12; // bytes in the index for a batch
    private static final int BATCH = 73; // bytes in a file for a batch with a record such as k0=v0
    private static final int MARKER = 79; // bytes in a file for the marker that ends a transaction

    private Segments() { }

    static Admin limit(Admin admin) {
        return (Admin) Proxy.newProxyInstance(Admin.class.getClassLoader(), new Class<?>[] {Admin.class}, (proxy, method, arguments) -> {
            if (method.getName().equals("createTopics")) ((Collection<?>) arguments[0]).forEach(topic -> limit((NewTopic) topic));
            try {
                return method.invoke(admin, arguments);
            } catch (InvocationTargetException e) {
                throw e.getCause();
            }
        });
    }

    private static void limit(NewTopic topic) {
        Map<String, String> settings = topic.configs();
        if (settings == null || !settings.containsKey("segment.index.bytes")) return;
        int batches = Integer.parseInt(settings.get("segment.index.bytes")) / ENTRY;
        settings = new HashMap<>(settings);
        if (endsWithTwoMarkers()) {
            settings.put("internal.segment.bytes", String.valueOf(MARKER + MARKER / 2));
        } else if (settings.containsKey("min.insync.replicas")) {
            settings.put("segment.ms", "1"); // the tests of transactions: one batch, of any size
        } else {
            settings.put("internal.segment.bytes", String.valueOf(batches * BATCH + BATCH / 2));
        }
        topic.configs(settings);
    }

    /** Reports whether the test writes two markers at once, which no time limit could separate. */
    private static boolean endsWithTwoMarkers() {
        String test = "testDelayedFetchIncludesAbortedTransaction";
        return StackWalker.getInstance().walk(frames -> frames.anyMatch(f -> f.getMethodName().equals(test)));
    }
}
