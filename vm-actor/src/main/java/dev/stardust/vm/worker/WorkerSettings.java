package dev.stardust.vm.worker;

import dev.stardust.hypervisor.libc.JvmOptions;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;

/**
 * How a node runs its workers.
 *
 * @param workersDir the folder {@code workers} of the node's data folder
 * @param nodeId the node's id; a worker answers to the node that spoke to it first
 * @param clusterUuid the cluster's uuid
 * @param classPath class path of a worker
 * @param mainClass the class whose {@code main} gets the worker's folder and calls {@link WorkerRuntime#run}
 * @param javaOptions added to {@link #DEFAULT_JAVA_OPTIONS}, which they override
 * @param maxMachines most VMs in one shared worker; those of QEMU are fewer
 * @param startTimeout how long a worker may take until it answers
 * @param requestTimeout how long a request may take
 * @param confined whether workers may do only what they need; see {@code docs/internals/security.md}
 */
public record WorkerSettings(
        Path workersDir,
        String nodeId,
        String clusterUuid,
        String classPath,
        String mainClass,
        List<String> javaOptions,
        int maxMachines,
        Duration startTimeout,
        Duration requestTimeout,
        boolean confined) {
    /** KVM's cost for each memory operation of a process grows with its VMs; docs/internals/performance.md. */
    public static final int DEFAULT_MAX_MACHINES = 50;

    /** Each QEMU adds a dozen threads to its worker, and ends with it: a tenth of a JVM is little enough. */
    private static final int MAX_QEMUS = 10;

    /** For several QEMUs. */
    private static final int QEMUS_HEAP_MIB = 256;

    /** For anything else, with guests of some GiB. */
    private static final int HEAP_MIB = 64;

    /** A worker has some bitmaps of its guest's pages, of 32 KiB for each GiB: a MiB of heap is enough for so much RAM. */
    private static final int GUEST_MIB_PER_HEAP_MIB = 4096;

    /** Flags of a small JVM; docs/internals/performance.md has what it costs. */
    public static final List<String> DEFAULT_JAVA_OPTIONS = Stream.concat(
                    Stream.of(
                            "-XX:+UseSerialGC",
                            "-Xms8m",
                            "-Xmx" + HEAP_MIB + "m",
                            "-Xss256k",
                            "-XX:TieredStopAtLevel=1",
                            "-XX:ReservedCodeCacheSize=32m",
                            "-XX:-UsePerfData",
                            // The C library keeps what it was given back; a JVM without this option goes without.
                            "-XX:+IgnoreUnrecognizedVMOptions",
                            "-XX:TrimNativeHeapInterval=60000",
                            "-XX:+DisableAttachMechanism",
                            "-Xshare:auto",
                            "-Xlog:cds=off",
                            "-Xlog:cds+dynamic=off"),
                    JvmOptions.ofNative().stream())
            .toList();

    /** For workers that seal pages: only the second compiler has AES done by the processor. It takes what is hottest alone. */
    public static final List<String> SEALING_JAVA_OPTIONS = List.of(
            "-XX:TieredStopAtLevel=4",
            "-XX:Tier4InvocationThreshold=50000",
            "-XX:Tier4MinInvocationThreshold=6000",
            "-XX:Tier4CompileThreshold=150000",
            "-XX:Tier4BackEdgeThreshold=400000");

    /** How large the heap of a worker may become. */
    static String heap(WorkerUse use) {
        int alone = use.only() == null ? 0 : use.only().memoryMib() / GUEST_MIB_PER_HEAP_MIB;
        return "-Xmx" + (use.qemu() && use.only() == null ? QEMUS_HEAP_MIB : HEAP_MIB + alone) + "m";
    }

    public WorkerSettings {
        workersDir = workersDir.toAbsolutePath().normalize();
        javaOptions = List.copyOf(javaOptions);
    }

    /** The usual limits, confined. */
    public static WorkerSettings of(
            Path workersDir,
            String nodeId,
            String clusterUuid,
            String classPath,
            String mainClass,
            List<String> javaOptions) {
        return new WorkerSettings(
                workersDir,
                nodeId,
                clusterUuid,
                classPath,
                mainClass,
                javaOptions,
                DEFAULT_MAX_MACHINES,
                Duration.ofSeconds(60),
                Duration.ofSeconds(60),
                true);
    }

    /** Most VMs in one shared worker whose VMs are processes of QEMU. */
    int maxQemus() {
        return Math.min(maxMachines, MAX_QEMUS);
    }

    /** The same with or without confinement. */
    public WorkerSettings confined(boolean wanted) {
        return new WorkerSettings(
                workersDir,
                nodeId,
                clusterUuid,
                classPath,
                mainClass,
                javaOptions,
                maxMachines,
                startTimeout,
                requestTimeout,
                wanted);
    }
}
