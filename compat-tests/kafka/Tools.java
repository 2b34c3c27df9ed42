import java.io.*;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.IntConsumer;

/**
 * Runs Kafka's tools one after the other in one JVM, because the start of a JVM takes longer than
 * most tools run. Each line of standard input is a class and its arguments, separated by tabs.
 * If the last argument is &lt;FILE, the tool reads that file as its standard input.
 * For each tool, this program prints a line with the exit code, the size of the output and the size
 * of the error output, and then the bytes of both. compat-tests/tools starts it with kafka.sh tool.
 *
 * Some tools call System.exit. Nothing can stop them: then the exit code is -1, and
 * that of the JVM is the tool's.
 */
public class Tools {
    /** Captures the output of the current tool. Reused, because the logger never releases it. */
    static class Captured extends OutputStream {
        private final ByteArrayOutputStream bytes = new ByteArrayOutputStream();

        @Override public synchronized void write(int b) { bytes.write(b); }

        @Override public synchronized void write(byte[] b, int from, int n) { bytes.write(b, from, n); }

        synchronized byte[] take() {
            byte[] all = bytes.toByteArray();
            bytes.reset();
            return all;
        }
    }

    private static final PrintStream answers = System.out;
    private static final Captured out = new Captured(), err = new Captured();

    private static synchronized void answer(int code) {
        byte[] o = out.take(), e = err.take();
        answers.print(code + " " + o.length + " " + e.length + "\n");
        answers.writeBytes(o);
        answers.writeBytes(e);
        answers.flush();
    }

    /** What the current tool does when its JVM ends: the console producer sends what is left. */
    private static final List<Runnable> hooks = Collections.synchronizedList(new ArrayList<>());

    /** Sets what Kafka calls instead of the JVM. */
    static void replace(String setter, String type, Consumer<Object[]> procedure) throws Exception {
        Class<?> exit = Class.forName("org.apache.kafka.common.utils.internals.Exit");
        var function = Class.forName(exit.getName() + "$" + type);
        exit.getMethod(setter, function).invoke(null, Proxy.newProxyInstance(function.getClassLoader(), new Class<?>[] {function},
            (self, method, args) -> {
                procedure.accept(args);
                return null;
            }));
    }

    static void runHooks() throws InterruptedException {
        for (Runnable hook : hooks) {
            var thread = new Thread(hook);
            thread.setDaemon(true);
            thread.start();
            thread.join(10_000); // some hooks wait for a tool that has stopped
        }
        hooks.clear();
    }

    static int run(String[] command) throws Exception {
        var code = new CompletableFuture<Integer>();
        // A tool must not continue after it has called exit. An exception would not stop it,
        // because tools catch all exceptions. So its thread sleeps forever.
        IntConsumer exit = status -> {
            code.complete(status);
            while (true) {
                try {
                    Thread.sleep(Long.MAX_VALUE);
                } catch (InterruptedException e) {
                    // keep sleeping
                }
            }
        };
        replace("setExitProcedure", "Procedure", a -> exit.accept((Integer) a[0]));
        replace("setShutdownHookAdder", "ShutdownHookAdder", a -> hooks.add((Runnable) a[1]));
        String last = command[command.length - 1];
        boolean hasInput = last.startsWith("<");
        System.setIn(hasInput ? new FileInputStream(last.substring(1)) : InputStream.nullInputStream());
        String[] args = Arrays.copyOfRange(command, 1, command.length - (hasInput ? 1 : 0));
        var main = Class.forName(command[0]).getMethod("main", String[].class);
        var thread = new Thread(() -> {
            try {
                main.invoke(null, (Object) args);
                code.complete(0);
            } catch (ReflectiveOperationException e) { // do what a JVM does for an uncaught exception
                e.getCause().printStackTrace();
                code.complete(1);
            }
        });
        thread.setDaemon(true);
        thread.start();
        int status = code.get(2, TimeUnit.MINUTES);
        runHooks();
        return status;
    }

    public static void main(String[] args) throws Exception {
        System.setOut(new PrintStream(out, true, StandardCharsets.UTF_8));
        System.setErr(new PrintStream(err, true, StandardCharsets.UTF_8));
        Runtime.getRuntime().addShutdownHook(new Thread(() -> answer(-1)));
        var commands = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = commands.readLine()) != null; ) {
            answer(run(line.split("\t")));
        }
    }
}
