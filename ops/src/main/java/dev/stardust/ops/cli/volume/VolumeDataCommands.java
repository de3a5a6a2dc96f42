package dev.stardust.ops.cli.volume;

import com.fasterxml.jackson.databind.node.ArrayNode;
import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.chunk.offline.VolumeStreams;
import dev.stardust.chunk.volume.LayeredVolume;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.ByteProgress;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.support.Bytes;
import dev.stardust.ops.cli.support.OutputOptions;
import dev.stardust.ops.resource.Bundles;
import dev.stardust.ops.resource.Volumes;
import dev.stardust.vm.snapshot.bundle.DiskDownload;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The {@code stardust volume} subcommands that read, write, export and compare the raw contents of volumes. */
final class VolumeDataCommands {
    private VolumeDataCommands() {}

    /** Base class for commands that act on a byte range of a volume. */
    abstract static class RangeAction extends VolumeAction {
        @Option(
                names = "--offset",
                paramLabel = "BYTES",
                converter = Bytes.class,
                defaultValue = "0",
                description = "Start at this byte offset, such as 4096 or 1MiB (default: 0).")
        long offset;

        @Option(
                names = "--length",
                paramLabel = "BYTES",
                converter = Bytes.class,
                description = "Limit the range to this many bytes, such as 64KiB (default: to the end of the volume).")
        Long length;

        abstract void act(LayeredVolume volume, long bytes) throws IOException;

        @Override
        final void act(LocalStore local) throws IOException {
            try (LayeredVolume volume = local.volumes().open(name)) {
                long bytes = length != null ? length : Math.max(0, volume.sizeBytes() - offset);
                if (offset > volume.sizeBytes() || bytes > volume.sizeBytes() - offset) {
                    throw new CliException(
                            CliException.USAGE,
                            "the range is outside volume " + name + ", which has " + volume.sizeBytes() + " bytes");
                }
                act(volume, bytes);
            }
        }
    }

    @Command(
            name = "read",
            mixinStandardHelpOptions = true,
            description = "Write bytes of a volume in a local chunk store to standard output.",
            footer = "stardust volume read --store ./store data --offset 1MiB --length 4KiB")
    static final class Read extends RangeAction {
        @Override
        void act(LayeredVolume volume, long bytes) throws IOException {
            OutputStream to = new BufferedOutputStream(CliContext.current().out());
            VolumeStreams.read(volume, offset, bytes, to);
            to.flush();
        }
    }

    @Command(
            name = "discard",
            mixinStandardHelpOptions = true,
            description = "Zero a range of a volume in a local chunk store and free its space.",
            footer = "stardust volume discard --store ./store data --offset 1GiB --length 512MiB")
    static final class Discard extends RangeAction {
        @Override
        void act(LayeredVolume volume, long bytes) throws IOException {
            volume.zero(offset, bytes);
            volume.flush();
        }
    }

    @Command(
            name = "write",
            mixinStandardHelpOptions = true,
            description = {
                "Write a file into a volume in a local chunk store.",
                "The data is durable when the command exits."
            },
            footer = "stardust volume write --store ./store data disk.raw")
    static final class Write extends VolumeAction {
        @Parameters(
                index = "1",
                paramLabel = "FILE",
                description = "File to write into the volume, or - for standard input.")
        private Path file;

        @Option(
                names = "--offset",
                paramLabel = "BYTES",
                converter = Bytes.class,
                defaultValue = "0",
                description = "Start at this byte offset, such as 4096 or 1MiB (default: 0).")
        private long offset;

        @Override
        void act(LocalStore local) throws IOException {
            try (InputStream from =
                            file.toString().equals("-") ? CliContext.current().in() : Files.newInputStream(file);
                    LayeredVolume volume = local.volumes().open(name)) {
                if (offset > volume.sizeBytes()) {
                    throw new CliException(
                            CliException.USAGE,
                            "--offset is outside volume " + name + ", which has " + volume.sizeBytes() + " bytes");
                }
                out().printf("%s written%n", Sizes.format(VolumeStreams.write(volume, offset, from)));
            }
        }
    }

    @Command(
            name = "export",
            mixinStandardHelpOptions = true,
            description = "Export a volume to a sparse raw file, or serve it over NBD.",
            footer = {
                "stardust volume export data data.ext4",
                "stardust volume export --store ./store data --nbd /tmp/data.sock"
            })
    static final class Export extends StoreOrClusterAction {
        @Parameters(
                index = "1",
                arity = "0..1",
                paramLabel = "FILE",
                description = "File to create. Required unless --nbd is given.")
        private Path file;

        @Option(
                names = "--nbd",
                paramLabel = "SOCKET",
                description = "With --store, serve the volume over NBD on this Unix socket until Ctrl-C.")
        private Path socket;

        @Option(names = "--readonly", description = "With --nbd, reject writes.")
        private boolean readOnly;

        @Option(names = "--once", description = "With --nbd, exit when the last client disconnects.")
        private boolean once;

        @Override
        void act(LocalStore local) throws IOException {
            if ((file == null) == (socket == null)) {
                throw new CliException(CliException.USAGE, "specify either a FILE to create or --nbd SOCKET");
            }
            if (socket == null && (readOnly || once)) {
                throw new CliException(CliException.USAGE, "--readonly and --once require --nbd");
            }
            if (socket == null) {
                write(local);
            } else {
                VolumeServing.serve(name, local.volumes().open(name), socket, readOnly, once, out());
            }
        }

        @Override
        void ask(ApiClient client) throws IOException {
            if (file == null || socket != null || readOnly || once) {
                throw new CliException(
                        CliException.USAGE,
                        "specify a FILE to create; --nbd works only for volumes in a local chunk store (--store)");
            }
            if (file.toString().matches("-|.*\\.(tar|tgz|gz|zip|qcow2)") || Files.isDirectory(file)) {
                throw new CliException(
                        CliException.USAGE,
                        "a volume can only be exported to a new raw disk file, like " + name
                                + ".ext4; to get files or a tar archive, use 'stardust cp' with a VM that mounts the volume");
            }
            String manifest = Jobs.run(client, Volumes.EXPORT, null, name, state -> {}, name)
                    .manifest();
            try (ByteProgress bar = ByteProgress.of(name)) {
                DiskDownload.write(
                        ids -> client.ask(Bundles.CHUNKS, ids).chunks(), manifest, file.toAbsolutePath(), bar::to);
            }
        }

        private void write(LocalStore local) throws IOException {
            try (LayeredVolume volume = local.volumes().open(name);
                    ByteProgress bar = ByteProgress.of(name)) {
                VolumeStreams.export(volume, file.toAbsolutePath(), bar::to);
            }
        }
    }

    @Command(
            name = "diff",
            mixinStandardHelpOptions = true,
            description = {
                "List the ranges in which two volumes of a local chunk store differ.",
                "Prints an offset and a length in bytes per range. Only data written since the volumes"
                        + " diverged is read."
            },
            footer = "stardust volume diff --store ./store data data-test")
    static final class Diff extends StoreAction {
        @Mixin
        private OutputOptions output;

        @Parameters(index = "0", paramLabel = "VOLUME", description = "First volume.")
        private String one;

        @Parameters(index = "1", paramLabel = "OTHER", description = "Second volume.")
        private String other;

        @Override
        void act(LocalStore local) throws IOException {
            ArrayNode ranges = ApiClient.JSON.createArrayNode();
            local.volumes().diff(one, other, (offset, length) -> ranges.addObject()
                    .put("offset", offset)
                    .put("length", length));
            output.print(
                    out(),
                    ranges,
                    out -> ranges.forEach(r -> out.printf(
                            "%d %d%n",
                            r.path("offset").asLong(), r.path("length").asLong())));
        }
    }
}
