package dev.stardust.chaos.bench.migrate;

import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import javax.management.JMException;
import javax.management.ObjectName;

/** The JIT compiler of the benchmark's own JVM, which shares the CPUs with the measured programs. */
final class OwnCompiler {
    private OwnCompiler() {}

    /** Turns C2 off, as in the real command. It would compile the client for seconds during the first measured move. */
    static void stopOptimizing() throws IOException {
        Path directives = Files.createTempFile("compiler-", ".json");
        try {
            Files.writeString(directives, "[{match: \"*.*\", c2: {Exclude: true}}]");
            ManagementFactory.getPlatformMBeanServer()
                    .invoke(
                            new ObjectName("com.sun.management:type=DiagnosticCommand"),
                            "compilerDirectivesAdd",
                            new Object[] {new String[] {directives.toString()}},
                            new String[] {String[].class.getName()});
        } catch (JMException e) {
            throw new IOException("cannot turn the C2 compiler off: " + e.getMessage(), e);
        } finally {
            Files.delete(directives);
        }
    }
}
