package weir.testing;

import com.google.gson.JsonObject;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;

/** A fault that {@link Weir#fault} has injected. Use it in a {@code try} statement. */
public final class Fault implements AutoCloseable {
  private final Control control;
  private final Consumer<Fault> onRemove;
  private final boolean optional;
  private final long id;
  private boolean removed;
  private volatile JsonObject last; // the state at the removal, which outlives the broker

  Fault(Control control, FaultSpec spec, Consumer<Fault> onRemove) {
    this.control = control;
    this.onRemove = onRemove;
    this.optional = spec.optional;
    this.id = control.call("faults/add", spec.fields).get("id").getAsLong();
  }

  /** Returns how often the fault has fired. It also works after the removal. */
  public int hits() {
    JsonObject state = last == null ? control.call("faults/get", Control.fields("id", id)) : last;
    return state.get("hits").getAsInt();
  }

  /** Waits up to 30 seconds until the fault has fired at least so many times. */
  public void waitHits(int hits) {
    waitHits(hits, Control.TIMEOUT);
  }

  /** Waits until the fault has fired at least so many times. */
  public void waitHits(int hits, Duration timeout) {
    if (last == null) {
      control.call("faults/get", Control.fields("id", id, "hits", hits), timeout);
    } else if (hits() < hits) {
      throw new WeirException("the fault was removed before it had " + hits + " hits: " + description());
    }
  }

  /**
   * Removes the fault and ends its delays. Further calls have no effect.
   *
   * @throws AssertionError if the fault never fired and is not optional
   */
  public synchronized void remove() {
    if (removed) {
      return;
    }
    removed = true;
    onRemove.accept(this);
    last = control.call("faults/remove", Control.fields("id", id));
    if (!optional && hits() == 0) {
      throw new AssertionError(
          "a fault never fired: " + description() + ". If that is expected, make it optional()");
    }
  }

  /** Calls {@link #remove()}. */
  @Override
  public void close() {
    remove();
  }

  private String description() {
    return last.get("description").getAsString();
  }

  /** Removes all faults, even if some fail. The first failure has the others as suppressed. */
  static void removeAll(List<Fault> faults) {
    Throwable first = null;
    for (Fault fault : faults) {
      try {
        fault.remove();
      } catch (AssertionError | WeirException e) {
        if (first == null) {
          first = e;
        } else {
          first.addSuppressed(e);
        }
      }
    }
    if (first instanceof AssertionError) {
      throw (AssertionError) first;
    } else if (first != null) {
      throw (WeirException) first;
    }
  }
}
