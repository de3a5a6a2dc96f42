package dev.stardust.ops.cli.node;

import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.cluster.BucketCommands;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Map;
import picocli.CommandLine.Option;

/** The settings of a node, which {@code node start} and {@code up} accept. */
final class NodeSettingOptions {
    @Option(
            names = "--name",
            paramLabel = "NAME",
            description = "Set the host's name in the cluster (default: the machine's host name).")
    private String name;

    @Option(names = "--bind", paramLabel = "ADDRESS", description = "Listen on this address (default: 127.0.0.1).")
    private String bind;

    @Option(
            names = "--port-base",
            paramLabel = "PORT",
            description = "Use five consecutive ports starting at PORT. The first is the API port (default: 7700).")
    private Integer portBase;

    @Option(
            names = "--memory-mib",
            paramLabel = "MIB",
            description = "Offer this much memory to VMs, in MiB (default: 3/4 of the host's memory).")
    private Integer memoryMib;

    @Option(
            names = "--token-file",
            paramLabel = "FILE",
            description = "Read the API token from this file (default: 'token' in the data directory).")
    private Path tokenFile;

    @Option(
            names = "--confine",
            paramLabel = "on|off",
            description = "Sandbox the worker processes that run VMs. Turn this off only for debugging (default: on).")
    private String confine;

    @Option(
            names = "--fast-boot",
            paramLabel = "on|off",
            description = "Start VMs from a cached boot, the saved state of an identical VM that has already booted"
                    + " (default: on).")
    private String fastBoot;

    @Option(
            names = "--lazy-from-mib",
            paramLabel = "N|off",
            description = "Load saved memory and bundles of at least N MiB lazily, so that the VM starts before all"
                    + " its data is on this host (default: 256).")
    private String lazyFromMib;

    @Option(
            names = "--copy-mibs",
            paramLabel = "N",
            description = "Limit background copying of missing chunk replicas to other hosts to N MiB per second. 0"
                    + " turns the copying off (default: 64).")
    private Integer copyMibs;

    @Option(
            names = "--bandwidth-mibs",
            paramLabel = "N|off",
            description = "Limit the migrations, replicas and backups that this host sends to N MiB per second in"
                    + " total (default: off).")
    private String bandwidthMibs;

    @Option(
            names = "--trusted-only",
            paramLabel = "on|off",
            description = "Accept only bundles and published images that are signed by a key in the trusted-signers"
                    + " file of the data directory (default: off).")
    private String trustedOnly;

    @Option(
            names = "--nat",
            paramLabel = "auto|bridge|passt",
            description = "Choose how guest NAT works: bridge uses a Linux bridge and nftables, passt needs no"
                    + " privileges (default: auto, which chooses by the node's privileges).")
    private String nat;

    @Option(
            names = "--allow-link-local",
            paramLabel = "ADDRESS[/BITS]",
            description =
                    "Let this host's guests on NAT reach these addresses in 169.254.0.0/16, such as a cloud's metadata"
                            + " service. Separate several with commas (default: only DNS queries to the host's name servers).")
    private String allowLinkLocal;

    @Option(
            names = "--downtime-limit-ms",
            paramLabel = "MS",
            description = "Cancel a migration from this host if it would pause the guest for more than this many"
                    + " milliseconds (default: 1000).")
    private Integer downtimeLimitMs;

    @Option(
            names = "--shared-memory-mib",
            paramLabel = "MIB",
            description = "Use up to this much memory, in MiB, to cache decompressed disk data that several VMs"
                    + " share. 0 turns the cache off (default: 1/8 of the host's memory).")
    private Integer sharedMemoryMib;

    @Option(
            names = "--hypervisor",
            paramLabel = "auto|kvm|qemu",
            description = "Choose the hypervisor: kvm is Stardust's own VMM, and with qemu /dev/kvm is never opened"
                    + " (default: auto, which offers QEMU, and also kvm if a test guest runs on it).")
    private String hypervisor;

    @Option(
            names = "--accel",
            paramLabel = "auto|tcg|kvm|hvf|whpx",
            description = "Choose QEMU's accelerator (default: auto, which is kvm if it can run Linux on this host,"
                    + " else tcg).")
    private String accel;

    @Option(
            names = "--registry",
            paramLabel = "[http://]HOST[:PORT]",
            description = "Pull from this image registry when an image name has no registry host. 'stardust run' then"
                    + " pulls missing images automatically (default: docker.io, without automatic pulls).")
    private String registry;

    @Option(
            names = "--registry-mirror",
            paramLabel = "[REGISTRY=][http://]HOST[:PORT]",
            description = "Try this mirror before REGISTRY (default for REGISTRY: docker.io). Separate several"
                    + " mirrors with commas.")
    private String registryMirror;

    @Option(
            names = "--serve-images",
            paramLabel = "DIR",
            description = "Serve the images that 'stardust image push' wrote to DIR over HTTP, read-only and without"
                    + " authentication (default: off).")
    private Path serveImages;

    @Option(
            names = "--serve-images-address",
            paramLabel = "HOST:PORT",
            description = "Listen on this address for --serve-images (default: port 7780 of the --bind address).")
    private String serveImagesAddress;

    @Option(
            names = "--zstd-level",
            paramLabel = "N",
            description = "Set the zstd compression level for chunks, from 1 (fastest) to 19 (smallest) (default: "
                    + ChunkCodec.DEFAULT_LEVEL + ").")
    private Integer zstdLevel;

    @Option(
            names = "--l2-dir",
            paramLabel = "DIR",
            description = "Store new and hot chunks (L2) in this directory (default: the data directory).")
    private Path l2Dir;

    @Option(
            names = "--l2-size",
            paramLabel = "SIZE",
            description = "Set the size of L2, such as 200GiB (default: the size of its file system).")
    private String l2Size;

    @Option(
            names = "--l3-dir",
            paramLabel = "DIR",
            description = "Move cold chunks (L3) to this directory on a slower device (default: none).")
    private Path l3Dir;

    @Option(
            names = "--l3-size",
            paramLabel = "SIZE",
            description = "Set the size of L3, such as 4TiB (default: the size of its file system).")
    private String l3Size;

    @Option(
            names = "--tier-watermarks",
            paramLabel = "HIGH,LOW",
            description = "Move chunks down from a tier that is over HIGH percent full, until it is at LOW percent"
                    + " (default: 90,75).")
    private String tierWatermarks;

    @Option(
            names = "--tier-cold-after",
            paramLabel = "TIME",
            description = "Move a chunk one tier down when it was not read for this long (default: 7d).")
    private String tierColdAfter;

    @Option(
            names = "--saves-dir",
            paramLabel = "DIR",
            description = "Store the saves of persistent memory in this directory on a fast device. Existing saves"
                    + " move there (default: the data directory).")
    private Path savesDir;

    @Option(
            names = "--master-key-file",
            paramLabel = "FILE",
            description = "Read the master key for encryption at rest from this file.")
    private Path masterKeyFile;

    @Option(
            names = "--master-key-command",
            paramLabel = "COMMAND",
            description = "Read the master key from the output of this shell command.")
    private String masterKeyCommand;

    @Option(
            names = "--recovery-key-file",
            paramLabel = "FILE",
            description = "Restore the cluster key from this recovery key if the master key cannot unlock it.")
    private Path recoveryKeyFile;

    @Option(
            names = "--mtu",
            paramLabel = "BYTES",
            description = "Set the MTU of the network between nodes, in bytes (default: 1500, or the MTU of this"
                    + " host's interface if that is lower).")
    private Integer mtu;

    @Option(
            names = "--l4-url",
            paramLabel = "s3://BUCKET/PREFIX",
            description = "Upload all chunks to this bucket, and evict cold chunks to it. Append ?endpoint=URL or"
                    + " ?region=REGION (default: no bucket).")
    private String l4Url;

    @Option(
            names = "--insecure",
            description =
                    "Create a cluster without TLS, or join one from another machine. Everyone who can reach the node's ports then controls the cluster.")
    private boolean insecure;

    /** Returns the options that the user passed, named as in {@code node.yaml}. */
    Map<String, String> given() {
        Map<String, String> options = new LinkedHashMap<>();
        put(options, "name", name);
        put(options, "bind", bind);
        put(options, "port-base", portBase);
        put(options, "memory-mib", memoryMib);
        putPath(options, "token-file", tokenFile);
        put(options, "confine", confine);
        put(options, "nat", nat);
        put(options, "allow-link-local", allowLinkLocal);
        put(options, "downtime-limit-ms", downtimeLimitMs);
        put(options, "shared-memory-mib", sharedMemoryMib);
        put(options, "hypervisor", hypervisor);
        put(options, "accel", accel);
        put(options, "registry", registry);
        put(options, "registry-mirror", registryMirror);
        putPath(options, "serve-images", serveImages);
        put(options, "serve-images-address", serveImagesAddress);
        put(options, "zstd-level", zstdLevel);
        putPath(options, "l2-dir", l2Dir);
        put(options, "l2-size", l2Size);
        putPath(options, "l3-dir", l3Dir);
        put(options, "l3-size", l3Size);
        put(options, "tier-watermarks", tierWatermarks);
        put(options, "tier-cold-after", tierColdAfter);
        putPath(options, "saves-dir", savesDir);
        putPath(options, "master-key-file", masterKeyFile);
        put(options, "master-key-command", masterKeyCommand);
        putPath(options, "recovery-key-file", recoveryKeyFile);
        put(options, "mtu", mtu);
        put(options, "l4-url", l4Url == null ? null : BucketCommands.completeUrl(l4Url));
        put(options, "fast-boot", fastBoot);
        put(options, "lazy-from-mib", lazyFromMib);
        put(options, "copy-mibs", copyMibs);
        put(options, "bandwidth-mibs", bandwidthMibs);
        put(options, "trusted-only", trustedOnly);
        put(options, "insecure", insecure ? "true" : null);
        return options;
    }

    private static void put(Map<String, String> options, String name, Object value) {
        if (value != null) {
            options.put(name, value.toString());
        }
    }

    private static void putPath(Map<String, String> options, String name, Path path) {
        if (path != null && path.toString().isEmpty()) {
            throw new CliException(
                    CliException.USAGE,
                    "--" + name + " is empty. To unset it, run 'stardust down' and delete its line from node.yaml");
        }
        put(options, name, path == null ? null : path.toAbsolutePath());
    }
}
