package dev.stardust.ops.setup.launch;

import dev.stardust.chunk.store.file.ProcessContext;
import dev.stardust.hypervisor.libc.HostFacts;
import dev.stardust.hypervisor.libc.JvmOptions;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/**
 * Builds the command line of a node's JVM. A node needs its own JVM, because the CLI's is tuned for fast start-up, not
 * for a long run.
 */
public final class NodeProcess {
    private static final long MIN_HEAP_LIMIT_MIB = 512;

    /** The heap grows only with its content, such as the block maps of large disks. */
    private static final int HOST_MIB_PER_HEAP_MIB = 32;

    private NodeProcess() {}

    /** A builder for {@code NodeMain} with these arguments, on the JDK of this process. */
    public static ProcessBuilder builder(List<String> args) {
        List<String> command = new ArrayList<>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(List.of(
                "-Xms64m",
                "-Xmx" + Math.max(MIN_HEAP_LIMIT_MIB, HostFacts.memoryShareMib(HOST_MIB_PER_HEAP_MIB)) + "m",
                "-XX:+UseSerialGC",
                // Raise the C2 thresholds. With the defaults, compilation takes a third of a node's CPU time until it
                // has joined, and busy hosts start slowly.
                "-XX:Tier4InvocationThreshold=50000",
                "-XX:Tier4MinInvocationThreshold=6000",
                "-XX:Tier4CompileThreshold=150000",
                "-XX:Tier4BackEdgeThreshold=400000",
                "-XX:+ExitOnOutOfMemoryError",
                "-Djava.io.tmpdir=" + System.getProperty("java.io.tmpdir")));
        // Netty, below Ratis, creates two event loops and two arenas of several MiB for each processor.
        command.add("-Dorg.apache.ratis.thirdparty.io.netty.availableProcessors=2");
        int data = args.indexOf("--data") + 1;
        if (data > 0 && data < args.size()) {
            // A crash report has parts of the node's memory, and other users may read the working directory.
            command.add("-XX:ErrorFile=" + Path.of(args.get(data), "hs_err_pid%p.log"));
        }
        command.addAll(JvmOptions.ofThreadLimits());
        command.addAll(JvmOptions.ofNative());
        command.addAll(Installation.homeOptions());
        command.addAll(Installation.archiveOptions(Installation.Jvm.NODE));
        Stream.of(ProcessContext.current()
                        .environment()
                        .getOrDefault("STARDUST_JAVA_OPTIONS", "")
                        .split("\\s+"))
                .filter(option -> !option.isEmpty())
                .forEach(command::add);
        command.addAll(List.of("-cp", Installation.classPath(), "dev.stardust.ops.node.NodeMain"));
        command.addAll(args);
        ProcessBuilder builder = ProcessContext.current().builder(command);
        // glibc's default is eight arenas for each processor, and each arena keeps its freed memory.
        builder.environment().putIfAbsent("MALLOC_ARENA_MAX", "16");
        return builder;
    }
}
