package dev.stardust.vm.worker.client;

import dev.stardust.hypervisor.libc.HostFacts;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.libc.JvmOptions;
import dev.stardust.hypervisor.sandbox.Landlock;
import dev.stardust.vm.spec.network.LinkLocal;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The settings with which a node starts and manages its worker processes.
 *
 * @param workersDir the {@code workers} subdirectory of the data directory
 * @param nodeId the node's id; a worker accepts only the first node that connects
 * @param clusterUuid the cluster's uuid
 * @param classPath class path of a worker
 * @param mainClass the class whose {@code main} takes the worker's directory and calls {@code WorkerRuntime.run}
 * @param javaOptions added to {@link #DEFAULT_JAVA_OPTIONS}, which they override
 * @param maxMachines the maximum number of VMs in a shared worker; QEMU workers have a lower limit
 * @param startTimeout how long a new worker may take to respond
 * @param requestTimeout how long a request may take
 * @param confined whether workers are sandboxed; see {@code docs/internals/security.md}
 * @param linkLocal the link-local addresses that the administrator allows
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
        boolean confined,
        LinkLocal linkLocal) {
    /**
     * Each memory mapping change in a process gets slower with its number of KVM VMs; see
     * docs/internals/performance.md.
     */
    public static final int DEFAULT_MAX_MACHINES = 50;

    /**
     * Each QEMU adds a dozen threads to its worker and dies with it. At ten, the JVM's cost per VM is already small.
     */
    private static final int MAX_QEMUS = 10;

    /** The heap of a shared QEMU worker. */
    private static final int QEMUS_HEAP_MIB = 256;

    /** The heap of other workers, enough for guests of a few GiB. */
    private static final int HEAP_MIB = 64;

    /** The heap of a spare worker, enough for a guest of 256 GiB. */
    private static final int SPARE_HEAP_MIB = 128;

    /** Covers a full chunk cache (4 MiB) for each of 50 disks, and the buffers of the I/O threads. */
    private static final int DISK_BUFFERS_MIB = 288;

    /** A worker keeps several page bitmaps of 32 KiB per GiB of guest RAM. One MiB of heap covers this much RAM. */
    private static final int GUEST_MIB_PER_HEAP_MIB = 4096;

    /**
     * Raises the heap's limit for the bitmaps of large disks and of the guests in a shared worker. A disk's bitmap takes 32 MiB
     * for each TiB over which its writes are spread. The heap grows only with its content.
     */
    private static final int HOST_MIB_PER_BITMAP_MIB = 32;

    private static final String LISTS_CLASSES = "-XX:DumpLoadedClassList=";

    /** JVM options for a small footprint; docs/internals/performance.md has the measurements. */
    public static final List<String> DEFAULT_JAVA_OPTIONS = Stream.concat(
                    Stream.of(
                            "-XX:+UseSerialGC",
                            "-Xms8m",
                            "-Xmx" + HEAP_MIB + "m",
                            "-Xss256k",
                            "-XX:TieredStopAtLevel=1",
                            "-XX:ReservedCodeCacheSize=32m",
                            "-XX:-UsePerfData",
                            // glibc keeps freed memory unless it is trimmed. JVMs without the trim option ignore it.
                            "-XX:+IgnoreUnrecognizedVMOptions",
                            "-XX:TrimNativeHeapInterval=60000",
                            "-XX:+DisableAttachMechanism",
                            "-Xshare:auto",
                            "-Xlog:cds=off",
                            "-Xlog:cds+dynamic=off"),
                    JvmOptions.ofNative().stream())
            .toList();

    /**
     * JVM options for workers that encrypt without libgcrypt. Only the C2 compiler uses AES instructions; the
     * thresholds limit it to the hottest code.
     */
    public static final List<String> SEALING_JAVA_OPTIONS = List.of(
            "-XX:TieredStopAtLevel=4",
            "-XX:Tier4InvocationThreshold=50000",
            "-XX:Tier4MinInvocationThreshold=6000",
            "-XX:Tier4CompileThreshold=150000",
            "-XX:Tier4BackEdgeThreshold=400000");

    /** Returns the {@code -Xmx} option for a worker. */
    static String heap(WorkerUse use) {
        return "-Xmx" + (heapMib(use) + HostFacts.memoryShareMib(HOST_MIB_PER_BITMAP_MIB)) + "m";
    }

    /** Returns the option that limits a worker's direct buffers. By default they could not exceed its small heap. */
    static String directMemory(WorkerUse use) {
        return "-XX:MaxDirectMemorySize=" + (heapMib(use) + DISK_BUFFERS_MIB) + "m";
    }

    /** Whether the heap of a spare worker is large enough for a dedicated worker's VM. */
    static boolean fitsSpare(WorkerUse use) {
        return heapMib(use) <= SPARE_HEAP_MIB;
    }

    private static int heapMib(WorkerUse use) {
        if (use.spare() != null) {
            return SPARE_HEAP_MIB;
        }
        int alone = use.only() == null ? 0 : use.only().machineSpec().mappedMib() / GUEST_MIB_PER_HEAP_MIB;
        if (use.only() != null && use.only().persistent() != null) {
            alone += (int) (use.only().persistent().sizeBytes() >> 20) / GUEST_MIB_PER_HEAP_MIB;
        }
        return use.qemu() && use.only() == null ? QEMUS_HEAP_MIB : HEAP_MIB + alone;
    }

    public WorkerSettings {
        workersDir = workersDir.toAbsolutePath().normalize();
        javaOptions = List.copyOf(javaOptions);
    }

    /** Returns settings with the default limits and the sandbox enabled. */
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
                true,
                LinkLocal.BLOCKED);
    }

    /** Returns the options for a JVM that must not overwrite the class archive which the training run's worker records. */
    List<String> optionsWithoutRecording() {
        return javaOptions.stream()
                .filter(option -> !option.startsWith(WorkerFiles.WRITES_ARCHIVE) && !option.startsWith(LISTS_CLASSES))
                .toList();
    }

    /** Returns the maximum number of VMs in a shared QEMU worker. */
    int maxQemus() {
        return Math.min(maxMachines, MAX_QEMUS);
    }

    /** Returns a copy with the sandbox enabled or disabled. */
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
                wanted,
                linkLocal);
    }

    /** Returns a copy whose guests may reach these link-local addresses. */
    public WorkerSettings allowing(LinkLocal wanted) {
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
                confined,
                wanted);
    }

    /** Returns why new workers can access all files of the node's user, or empty if they cannot. */
    Optional<String> whyUnconfined() {
        if (!confined) {
            return Optional.of("its node runs with --confine off");
        }
        return HostSystem.IS_LINUX && Landlock.abi() > 0
                ? Optional.empty()
                : Optional.of("its kernel has no Landlock support");
    }

    /** Returns how many VMs a shared worker runs at most. */
    int capacity(boolean qemu) {
        return qemu ? maxQemus() : maxMachines;
    }
}
