package weir.compat;

import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.listener.CommonContainerStoppingErrorHandler;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.KafkaMessageListenerContainer;
import org.springframework.kafka.listener.MessageListener;

/** SlowListener ADDRESS RESET prints each record of the topic orders, and then stays busy with it. */
public final class SlowListener {
    public static void main(String[] args) {
        var properties = new ContainerProperties("orders");
        properties.setMessageListener((MessageListener<String, String>) record -> {
            System.out.println(record.value());
            LockSupport.parkNanos(100_000_000);
        });
        var consumers = new DefaultKafkaConsumerFactory<>(
                Map.<String, Object>of("bootstrap.servers", args[0], "group.id", "app", "auto.offset.reset", args[1]),
                new StringDeserializer(), new StringDeserializer());
        var container = new KafkaMessageListenerContainer<>(consumers, properties);
        container.setCommonErrorHandler(new CommonContainerStoppingErrorHandler());
        container.start();
    }
}
