// The worker of the Java package. main.go describes its commands.
import module java.base;
import weir.testing.Weir;

void main() {
  Weir kafka = null;
  for (String line; (line = IO.readln()) != null; ) {
    String[] words = line.split(" ", 2);
    int count = 0;
    switch (words[0]) {
      case "start" -> kafka = Weir.builder().fixtures(Path.of(words[1])).start();
      case "produce" -> {
        for (int i = Integer.parseInt(words[1]); i > 0; i--) {
          kafka.produce("t0", "anna", "tea");
        }
      }
      case "read" -> count = kafka.records("t0").size();
      default -> {}
    }
    IO.println(count);
  }
  if (kafka != null) {
    kafka.close();
  }
}
