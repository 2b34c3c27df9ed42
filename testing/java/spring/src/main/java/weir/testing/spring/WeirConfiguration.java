package weir.testing.spring;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.List;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.support.BeanDefinitionRegistry;
import org.springframework.beans.factory.support.RootBeanDefinition;
import org.springframework.context.annotation.ImportBeanDefinitionRegistrar;
import org.springframework.core.type.AnnotationMetadata;
import org.springframework.util.ClassUtils;
import weir.testing.Weir;

/**
 * Connects Spring Boot to a broker that ends with the application context. A test with {@code
 * @Import(WeirConfiguration.class)} gets two beans: a {@link Weir}, and the {@code
 * KafkaConnectionDetails} from which Spring Boot configures its Kafka clients.
 */
public final class WeirConfiguration implements ImportBeanDefinitionRegistrar {
  /** Spring Boot 4 has moved the interface, so this class finds it by name. */
  private static final List<String> INTERFACES =
      List.of(
          "org.springframework.boot.kafka.autoconfigure.KafkaConnectionDetails",
          "org.springframework.boot.autoconfigure.kafka.KafkaConnectionDetails");

  private final BeanFactory beans;
  private final ClassLoader loader;

  WeirConfiguration(BeanFactory beans, ClassLoader loader) {
    this.beans = beans;
    this.loader = loader;
  }

  @Override
  public void registerBeanDefinitions(AnnotationMetadata importer, BeanDefinitionRegistry registry) {
    if (registry.containsBeanDefinition("weir")) {
      return; // another class of this context has the same import
    }
    registry.registerBeanDefinition("weir", new RootBeanDefinition(Weir.class, WeirConfiguration::open));
    registry.registerBeanDefinition("weirConnectionDetails", defineDetails(findInterface()));
  }

  private static Weir open() {
    return System.getenv("WEIR_ADDRESSES") == null ? Weir.start() : Weir.connect();
  }

  private Class<?> findInterface() {
    for (String name : INTERFACES) {
      if (ClassUtils.isPresent(name, loader)) {
        return ClassUtils.resolveClassName(name, loader);
      }
    }
    throw new IllegalStateException(
        "WeirConfiguration needs KafkaConnectionDetails: use Spring Boot 3.1 or later, and from "
            + "Spring Boot 4 on, add the dependency spring-boot-starter-kafka");
  }

  private <T> RootBeanDefinition defineDetails(Class<T> type) {
    Class<?>[] types = {type};
    RootBeanDefinition details =
        new RootBeanDefinition(type, () -> type.cast(Proxy.newProxyInstance(loader, types, this::answer)));
    details.setDependsOn("weir"); // so that Spring closes the clients before the broker
    return details;
  }

  /** Answers a call of a method of {@code KafkaConnectionDetails}. */
  private Object answer(Object details, Method method, Object[] arguments) throws Throwable {
    return switch (method.getName()) {
      case "getBootstrapServers" -> List.of(beans.getBean("weir", Weir.class).bootstrapServers().split(","));
      case "equals" -> details == arguments[0];
      case "hashCode" -> System.identityHashCode(details);
      case "toString" -> "KafkaConnectionDetails of Weir";
      default -> InvocationHandler.invokeDefault(details, method, arguments);
    };
  }
}
