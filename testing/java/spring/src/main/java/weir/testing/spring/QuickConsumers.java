package weir.testing.spring;

import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import weir.testing.Weir;

/**
 * With {@code @Import(QuickConsumers.class)}, the consumer factories of an application context get
 * {@link Weir#quickConsumerConfig(String)} for their {@code group.protocol}.
 */
public final class QuickConsumers implements BeanPostProcessor {
  QuickConsumers() {}

  @Override
  public Object postProcessBeforeInitialization(Object bean, String name) {
    if (bean instanceof DefaultKafkaConsumerFactory<?, ?> factory) {
      Object protocol = factory.getConfigurationProperties().getOrDefault("group.protocol", "classic");
      factory.updateConfigs(Weir.quickConsumerConfig(protocol.toString()));
    }
    return bean;
  }
}
