package weir.compat;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.kafka.annotation.BackOff;
import org.springframework.kafka.annotation.EnableKafka;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.annotation.RetryableTopic;
import org.springframework.kafka.config.ConcurrentKafkaListenerContainerFactory;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.DeadLetterPublishingRecoverer;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;
import org.springframework.util.backoff.FixedBackOff;

/** DeadLetters ADDRESS fails each record of the topics spring, retried and share. */
@EnableKafka
public class DeadLetters {
    @KafkaListener(topics = "spring", groupId = "spring")
    public void fail(String value) {
        throw new IllegalStateException("cannot process " + value);
    }

    @RetryableTopic(attempts = "3", backOff = @BackOff(delay = 10), autoCreateTopics = "false", autoStartDltHandler = "false")
    @KafkaListener(topics = "retried", groupId = "retried")
    public void failWithRetries(String value) {
        fail(value);
    }

    public static void main(String[] args) {
        var template = new KafkaTemplate<>(new DefaultKafkaProducerFactory<>(
                Map.<String, Object>of("bootstrap.servers", args[0]), new StringSerializer(), new StringSerializer()));
        var factory = new ConcurrentKafkaListenerContainerFactory<String, String>();
        factory.setConsumerFactory(new DefaultKafkaConsumerFactory<>(
                Map.<String, Object>of("bootstrap.servers", args[0], "auto.offset.reset", "earliest"),
                new StringDeserializer(), new StringDeserializer()));
        factory.setCommonErrorHandler(new DefaultErrorHandler(new DeadLetterPublishingRecoverer(template), new FixedBackOff(0, 0)));
        var context = new AnnotationConfigApplicationContext();
        context.registerBean("defaultRetryTopicKafkaTemplate", KafkaTemplate.class, () -> template);
        context.registerBean("kafkaListenerContainerFactory", ConcurrentKafkaListenerContainerFactory.class, () -> factory);
        context.register(ThreadPoolTaskScheduler.class, DeadLetters.class);
        context.refresh();
        System.out.println("started");

        var consumer = new KafkaShareConsumer<>(
                Map.<String, Object>of("bootstrap.servers", args[0], "group.id", "share", "share.acknowledgement.mode", "explicit"),
                new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("share"));
        while (true) {
            consumer.poll(Duration.ofSeconds(1)).forEach(record -> consumer.acknowledge(record, AcknowledgeType.REJECT));
            consumer.commitSync();
        }
    }
}
