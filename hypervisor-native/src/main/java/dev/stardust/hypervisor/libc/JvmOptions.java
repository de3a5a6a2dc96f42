package dev.stardust.hypervisor.libc;

import java.util.ArrayList;
import java.util.List;

/** Provides the command-line options that a JVM needs to call native functions and use off-heap memory. */
public final class JvmOptions {
    /** From this Java version on, the JVM warns about native and unsafe memory access unless they are enabled. */
    private static final int WARNS_FROM = 24;

    private static final int MAX_POOL_THREADS = 16;

    private JvmOptions() {}

    /** Returns the options that keep the JVM's own thread pools small on a host with many processors. */
    public static List<String> ofThreadLimits() {
        return ofThreadLimits(Runtime.getRuntime().availableProcessors());
    }

    static List<String> ofThreadLimits(int processors) {
        return processors <= MAX_POOL_THREADS
                ? List.of()
                : List.of(
                        "-XX:CICompilerCount=4",
                        "-Djava.util.concurrent.ForkJoinPool.common.parallelism=" + MAX_POOL_THREADS);
    }

    /** Returns the options for the running JVM's version. */
    public static List<String> ofNative() {
        return ofNative(Runtime.version().feature());
    }

    static List<String> ofNative(int version) {
        List<String> options = new ArrayList<>(List.of(
                "--add-opens=java.base/jdk.internal.misc=ALL-UNNAMED",
                "--add-opens=java.base/java.util.zip=ALL-UNNAMED",
                "--add-opens=java.base/sun.nio.ch=ALL-UNNAMED"));
        if (version >= WARNS_FROM) {
            options.add("--enable-native-access=ALL-UNNAMED");
            options.add("--sun-misc-unsafe-memory-access=allow");
        }
        return options;
    }
}
