package weir.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Locale;

/** Finds the program {@code weir}. */
final class Program {
  private static final String VARIABLE = "WEIR_BINARY";
  private static final String SYSTEM = system();
  private static final String FILE = SYSTEM.startsWith("windows") ? "weir.exe" : "weir";

  private Program() {}

  /** Returns the program that the user names, or else the one in a jar, or the one in the PATH. */
  static Path find() {
    String named = System.getenv(VARIABLE);
    if (named != null && !named.isEmpty()) {
      return Path.of(named);
    }
    String resource = "/weir/testing/program/" + SYSTEM + "/";
    try (InputStream checksum = Program.class.getResourceAsStream(resource + "checksum")) {
      if (checksum != null) {
        return unpack(resource + FILE, new String(checksum.readAllBytes(), UTF_8).strip());
      }
    } catch (IOException e) {
      throw new WeirException(
          "the binary for " + SYSTEM + " cannot be unpacked to " + caches() + ": " + e, e);
    }
    String path = System.getenv("PATH");
    for (String folder : path == null ? new String[0] : path.split(File.pathSeparator)) {
      if (Files.isRegularFile(Path.of(folder, FILE))) {
        return Path.of(folder, FILE);
      }
    }
    throw new WeirException(
        "there is no weir binary for " + SYSTEM + ": add the dependency weir-testing with the "
            + "classifier " + SYSTEM + ", or set " + VARIABLE + " to the path of the binary");
  }

  /**
   * Unpacks the program to a folder for caches, because this takes longer than the start of a
   * broker. Other JVMs may do the same at the same time.
   */
  private static Path unpack(String resource, String checksum) throws IOException {
    Path folder = caches().resolve("weir-testing").resolve(checksum);
    Path program = folder.resolve(FILE);
    if (Files.exists(program)) {
      return program;
    }
    Files.createDirectories(folder);
    Path part = Files.createTempFile(folder, "part", null);
    try (InputStream packed = Program.class.getResourceAsStream(resource)) {
      Files.copy(packed, part, StandardCopyOption.REPLACE_EXISTING);
      if (!part.toFile().setExecutable(true)) {
        throw new IOException(part + " cannot be made executable");
      }
      Files.move(part, program, StandardCopyOption.ATOMIC_MOVE);
    } catch (IOException e) {
      if (!Files.exists(program)) { // Windows cannot replace a program that runs
        throw e;
      }
    } finally {
      Files.deleteIfExists(part);
    }
    return program;
  }

  private static Path caches() {
    String given = System.getenv(SYSTEM.startsWith("windows") ? "LOCALAPPDATA" : "XDG_CACHE_HOME");
    if (given != null && !given.isEmpty()) {
      return Path.of(given);
    }
    Path home = Path.of(System.getProperty("user.home"));
    if (!Files.isWritable(home)) {
      return Path.of(System.getProperty("java.io.tmpdir"));
    }
    return home.resolve(SYSTEM.startsWith("darwin") ? "Library/Caches" : ".cache");
  }

  /** Returns Go's name of this platform, such as linux-amd64. */
  private static String system() {
    String name = System.getProperty("os.name").toLowerCase(Locale.ROOT);
    String arch = System.getProperty("os.arch");
    String system = name.startsWith("windows") ? "windows" : name.startsWith("mac") ? "darwin" : name;
    return system + "-" + (arch.equals("aarch64") ? "arm64" : arch.equals("x86_64") ? "amd64" : arch);
  }

  /** Says why the system cannot run the program. */
  static String explain(String program, IOException error) {
    Path file = Path.of(program);
    String reason = error.getMessage();
    if (!Files.exists(file)) {
      reason = "the file does not exist. Correct the variable " + VARIABLE
          + ". An antivirus program may have removed the file";
    } else if (!Files.isExecutable(file)) {
      reason = "it is not executable, or its disk is mounted with the option noexec. For a binary "
          + "from a jar, set XDG_CACHE_HOME to a directory on another disk";
    }
    return "the program " + program + " cannot run: " + reason;
  }
}
