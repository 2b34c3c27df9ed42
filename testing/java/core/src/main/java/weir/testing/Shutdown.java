package weir.testing;

/** How a broker stops. */
public enum Shutdown {
  /** A controlled shutdown, in which the broker hands over its leaderships. */
  CLEAN,
  /** The broker closes all connections without warning. All written records are kept. */
  CRASH
}
