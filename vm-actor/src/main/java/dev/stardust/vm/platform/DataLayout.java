package dev.stardust.vm.platform;

import java.nio.file.Files;
import java.nio.file.Path;

/**
 * The paths in a node's data directory. They are part of the stored format: nodes and workers of other versions use
 * the same ones.
 */
public final class DataLayout {
    public static final String SHARED_MEMORY = "shared";
    public static final String BOOT_FILES = "boot";

    private DataLayout() {}

    /** The node's identity. */
    public static Path identity(Path data) {
        return data.resolve("id.json");
    }

    /** The node's settings. */
    public static Path settings(Path data) {
        return data.resolve("node.yaml");
    }

    /** The API token, unless the settings name another file. */
    public static Path token(Path data) {
        return data.resolve("token");
    }

    /** The cluster key, and files that it has replaced. */
    public static Path keys(Path data) {
        return data.resolve("keys");
    }

    /** The cluster key. Its name includes the cluster's UUID, so that no other cluster uses or replaces it. */
    public static Path clusterKey(Path data, String cluster) {
        return keys(data).resolve(cluster + ".key");
    }

    /** Exists once the host is encrypted. It is created only while the node's components are stopped. */
    public static Path encryptionMark(Path data) {
        return data.resolve("encrypted");
    }

    public static boolean isEncrypted(Path data) {
        return Files.exists(encryptionMark(data));
    }

    /** A link to a private directory in memory, which is laid out like a data directory. */
    public static Path ram(Path data) {
        return data.resolve("ram");
    }

    /** The root of all files that are mapped or read by other programs, and so cannot be encrypted. */
    public static Path plainRoot(Path data) {
        return isEncrypted(data) ? ram(data) : data;
    }

    /** Returns the place of a path below {@link #plainRoot} on a host without encryption. */
    public static Path onDisk(Path data, Path path) {
        return data.resolve(plainRoot(data).relativize(path));
    }

    /** The directory in memory of the worker with this directory. */
    public static Path workerRam(Path worker) {
        return workers(ram(worker.getParent().getParent())).resolve(worker.getFileName());
    }

    /** Locked by the running node. */
    public static Path lock(Path data) {
        return data.resolve("lock");
    }

    /** The progress of the checks of this host's chunks. */
    public static Path check(Path data) {
        return data.resolve("check.json");
    }

    /** The events of this host. */
    public static Path events(Path data) {
        return data.resolve("events.log");
    }

    /** The load of this host and its VMs in the last day. */
    public static Path history(Path data) {
        return data.resolve("history.json");
    }

    /** The bridges and firewall rules that the node has set up. */
    public static Path networkState(Path data) {
        return data.resolve("network.json");
    }

    /** The chunk store. */
    public static Path segments(Path data) {
        return data.resolve("segments");
    }

    /** One directory per VM, with its disk layers, sockets and serial log. */
    public static Path vms(Path data) {
        return data.resolve("vms");
    }

    /** One directory per VM, with the host's record of it. */
    public static Path records(Path data) {
        return data.resolve("records");
    }

    /** One directory per VM with persistent memory, with its encrypted save. */
    public static Path memories(Path data) {
        return data.resolve("memories");
    }

    /** The programs that run containers. Workers must not be able to change them. */
    public static Path programs(Path data) {
        return data.resolve("programs");
    }

    /** One directory per volume. */
    public static Path volumes(Path data) {
        return data.resolve("volumes");
    }

    /** The records of this host's copies of replicated volumes and disks. */
    public static Path mirrors(Path data) {
        return data.resolve("mirrors");
    }

    /** Saved memory, assembled from chunks. */
    public static Path bases(Path data) {
        return plainRoot(data).resolve("bases");
    }

    /** Kernels and initrds, assembled from chunks. */
    public static Path bootFiles(Path data) {
        return plainRoot(data).resolve(BOOT_FILES);
    }

    /** Image layers that guests map and containers mount, assembled from chunks. */
    public static Path layerFiles(Path data) {
        return plainRoot(data).resolve("layer-files");
    }

    /** Memory of migrated VMs, kept so that a later migration sends fewer pages. */
    public static Path migrationCache(Path data) {
        return data.resolve("moved");
    }

    /** The written blocks of disks and volumes that have moved to other hosts. */
    public static Path keptDisks(Path data) {
        return data.resolve("kept");
    }

    /** One directory per worker process. */
    public static Path workers(Path data) {
        return data.resolve("workers");
    }

    /** One directory per shared worker, with the empty directories that become those of its VMs. */
    public static Path placeholders(Path data) {
        return data.resolve("placeholders");
    }

    /** A link to the directory in shared memory through which workers get chunks. */
    public static Path sharedMemory(Path data) {
        return data.resolve(SHARED_MEMORY);
    }

    /** Layers that were pulled from image registries. */
    public static Path layerCache(Path data) {
        return plainRoot(data).resolve("layers");
    }

    /** Files in transit to or from guests. */
    public static Path copies(Path data) {
        return plainRoot(data).resolve("copies");
    }

    /** Images in transit from clients. */
    public static Path uploads(Path data) {
        return plainRoot(data).resolve("uploads");
    }

    /** Temporary files of the running node. */
    public static Path temporary(Path data) {
        return plainRoot(data).resolve("tmp");
    }

    /** Sockets and other files of running processes. */
    public static Path run(Path data) {
        return data.resolve("run");
    }

    /** Aeron's buffers, where they are not in shared memory. */
    public static Path aeron(Path data) {
        return run(plainRoot(data)).resolve("aeron");
    }

    /** The verdict of the VMM's self-test. */
    public static Path selfTest(Path data) {
        return data.resolve("self-test.json");
    }

    /** Files of the KVM probe. */
    public static Path kvmProbe(Path data) {
        return run(data).resolve("kvm");
    }

    /** Sockets of passt. */
    public static Path passt(Path data) {
        return run(data).resolve("passt");
    }

    /** The Raft log and snapshots. Each recovery from a lost majority starts a new generation. */
    public static Path raft(Path data, long generation) {
        return data.resolve(generation == 0 ? "raft" : "raft-" + generation);
    }
}
