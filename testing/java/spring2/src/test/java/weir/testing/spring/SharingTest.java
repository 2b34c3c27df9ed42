package weir.testing.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.TestInstance;
import weir.testing.Weir;
import weir.testing.WeirException;
import weir.testing.WeirTest;

/** These tests run on JUnit 5.8, which resolves every constructor with the context of its class. */
class SharingTest {
  @Nested
  @WeirTest
  @TestInstance(TestInstance.Lifecycle.PER_CLASS)
  class NewBrokers {
    private Weir previous;

    @RepeatedTest(2)
    void previousBrokerHasStopped(Weir kafka) {
      assertNotEquals(previous, kafka);
      if (previous != null) {
        assertThrows(WeirException.class, previous::brokers);
      }
      previous = kafka;
    }
  }

  @Nested
  @WeirTest
  class Constructor {
    private final Weir injected;

    Constructor(Weir kafka) {
      injected = kafka;
    }

    @RepeatedTest(2)
    void hasTheBrokerOfItsTest(Weir kafka) {
      assertEquals(injected, kafka);
      kafka.createTopic("orders", 1); // fails without a reset
    }
  }
}
