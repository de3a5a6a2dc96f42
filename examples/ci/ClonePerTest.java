import dev.stardust.ops.client.ExecResult;
import dev.stardust.ops.client.StardustClient;
import dev.stardust.ops.client.StardustException;
import dev.stardust.ops.client.VmConfig;
import java.time.Duration;
import java.util.List;
import java.util.UUID;

/**
 * Prepares a VM once, and runs each test of a CI job in its own clone of that VM. Each argument is a test: a shell
 * command that must succeed. See docs/reference/java-api.md for how to run it.
 */
public final class ClonePerTest {
    /** The slow part of a real job, such as installing packages and loading a database. */
    private static final String PREPARE = "mkdir /www && echo hello >/www/index.html && httpd -h /www";

    /** The first test destroys the state that the second one needs. */
    private static final List<String> DEFAULT_TESTS =
            List.of("rm -r /www && killall httpd", "wget -qO- http://127.0.0.1/ | grep hello");

    private final StardustClient stardust = StardustClient.fromEnvironment().withTimeout(Duration.ofMinutes(3));

    /** Jobs that share a cluster need distinct names. */
    private final String job = "ci-" + UUID.randomUUID().toString().substring(0, 8);

    public static void main(String[] args) {
        boolean passed = new ClonePerTest().run(args.length == 0 ? DEFAULT_TESTS : List.of(args));
        System.exit(passed ? 0 : 1);
    }

    private boolean run(List<String> tests) {
        String snapshot = prepare();
        try {
            boolean passed = true;
            for (int i = 0; i < tests.size(); i++) {
                passed &= test(snapshot, job + "-" + i, tests.get(i));
            }
            return passed;
        } finally {
            stardust.removeSnapshot(snapshot);
        }
    }

    /** The snapshot includes the memory, so the web server is already running in each clone. */
    private String prepare() {
        try {
            stardust.run(VmConfig.named(job).image("busybox").command("sleep", "86400"));
            stardust.awaitReady(job);
            stardust.exec(job, "sh", "-c", PREPARE).requireSuccess();
            return stardust.snapshot(job, job + "-prepared").name();
        } finally {
            remove(job);
        }
    }

    private boolean test(String snapshot, String vm, String script) {
        try {
            stardust.clone(snapshot, vm);
            stardust.awaitReady(vm);
            ExecResult result = stardust.exec(vm, "sh", "-c", script);
            boolean passed = result.exitCode() == 0;
            System.out.println((passed ? "PASS " : "FAIL ") + script);
            if (!passed) {
                System.out.print(result.stdout() + result.stderr());
            }
            return passed;
        } finally {
            remove(vm);
        }
    }

    /** A start that has failed or timed out may have left a VM. */
    private void remove(String vm) {
        try {
            stardust.remove(vm);
        } catch (StardustException e) {
            if (e.code() != StardustException.Code.NOT_FOUND) {
                throw e;
            }
        }
    }
}
