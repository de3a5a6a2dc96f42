package dev.stardust.ops.cli;

import dev.stardust.chunk.offline.ImageRecord;
import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.chunk.offline.LocalVolumes;
import dev.stardust.ops.resource.Volumes;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Function;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "volume",
        mixinStandardHelpOptions = true,
        description = {
            "Disks that are written to.",
            "Without --store those of the cluster, which 'run -v' mounts in VMs; with it those of a store: over images,"
                    + " over each other, or over nothing."
        },
        subcommands = {
            VolumeListCommands.Create.class,
            VolumeListCommands.Ls.class,
            VolumeListCommands.Inspect.class,
            VolumeCommand.Clone.class,
            VolumeCommand.Snapshot.class,
            VolumeCommand.Import.class,
            VolumeCommand.Seal.class,
            VolumeCommand.Reset.class,
            VolumeCommand.Resize.class,
            VolumeCommand.Dedup.class,
            VolumeListCommands.Remove.class,
            VolumeDataCommands.Read.class,
            VolumeDataCommands.Write.class,
            VolumeDataCommands.Discard.class,
            VolumeDataCommands.Export.class,
            VolumeDataCommands.Diff.class
        })
final class VolumeCommand {
    @Command(
            name = "clone",
            mixinStandardHelpOptions = true,
            description =
                    "Makes volumes that are as another is now, or as a snapshot (VOLUME@NAME); nothing is stored twice.")
    static final class Clone extends StoreOrClusterAction {
        @Option(
                names = "--host",
                paramLabel = "HOST",
                description = "where the new ones are to be (default: where that one is)")
        private String host;

        @Parameters(index = "1..*", arity = "1..*", paramLabel = "TO", description = "the new ones")
        private List<String> to;

        @Override
        void act(LocalStore local) throws IOException {
            requireCluster(host != null, "--host");
            forEachName(to, copy -> {
                local.volumes().clone(name, copy);
                return copy;
            });
        }

        @Override
        void ask(ApiClient client) {
            for (Volumes.Volume made :
                    Jobs.run(client, Volumes.CLONE, new Volumes.Copies(to, host), name, state -> {}, name)) {
                out().println(made.name());
            }
        }
    }

    @Command(
            name = "seal",
            mixinStandardHelpOptions = true,
            description = "Makes an image of a volume as it is now, all its layers in one; the volume goes on over it.")
    static final class Seal extends VolumeAction {
        @Parameters(index = "1", paramLabel = "IMAGE", description = "the new image's name")
        private String image;

        @Override
        void act(LocalStore local) throws IOException {
            ImageRecord sealed = local.volumes().seal(name, image);
            out().printf("%s: %s%n", sealed.name(), Units.bytes(sealed.sizeBytes()));
        }
    }

    @Command(
            name = "reset",
            mixinStandardHelpOptions = true,
            description =
                    "Drops what was written to a volume since it was made, once that is kept as a snapshot. Of a store:"
                            + " since it was made, cloned, sealed or resized, and nothing is kept.")
    static final class Reset extends StoreOrClusterAction {
        @Parameters(index = "1", arity = "0..1", paramLabel = "SNAPSHOT", description = "go back to this snapshot")
        private String snapshot;

        @Option(names = "--to", paramLabel = "SNAPSHOT", description = "the same")
        private String option;

        @Option(names = "--forget", description = "do not keep how it is now")
        private boolean forget;

        @Override
        void ask(ApiClient client) {
            if (snapshot != null && option != null) {
                throw new CliException(CliException.USAGE, "name one snapshot: leave --to out");
            }
            String to = snapshot == null ? option : snapshot;
            Volumes.WentBack done =
                    Jobs.run(client, Volumes.RESET, new Volumes.GoBack(to, forget), name, state -> {}, name);
            out().println(name + " is as it was " + (to == null ? "made" : "at " + to)
                    + (done.kept() == null ? "" : "; how it was before is kept as " + done.kept()));
            if (done.earlierVolume() != null) {
                out().println("Snapshot " + to + " belongs to an earlier volume, which has been removed.");
            }
        }

        @Override
        void act(LocalStore local) throws IOException {
            requireCluster(option != null, "--to");
            requireCluster(snapshot != null, "SNAPSHOT");
            local.volumes().reset(name);
        }
    }

    @Command(
            name = "resize",
            mixinStandardHelpOptions = true,
            description =
                    "Makes a volume larger; its file system grows when it is mounted next. Of a store also smaller:"
                            + " what is cut off is gone, what is added is zero.")
    static final class Resize extends StoreOrClusterAction {
        @Parameters(index = "1", paramLabel = "SIZE", converter = Bytes.class, description = "e.g. 20GiB")
        private long sizeBytes;

        @Override
        void ask(ApiClient client) {
            Volumes.Resize size = new Volumes.Resize(VolumeListCommands.inMib(sizeBytes));
            out().println(Jobs.run(client, Volumes.RESIZE, size, name, state -> {}, name)
                    .name());
        }

        @Override
        void act(LocalStore local) throws IOException {
            local.volumes().resize(name, sizeBytes);
        }
    }

    @Command(
            name = "dedup",
            mixinStandardHelpOptions = true,
            description = "Moves what was written to volumes into chunks, so that it is stored once.")
    static final class Dedup extends StoreAction {
        @Parameters(arity = "0..*", paramLabel = "NAME", description = "the volumes (default: all)")
        private List<String> names;

        @Override
        void act(LocalStore local) throws IOException {
            LocalVolumes volumes = local.volumes();
            forEachName(
                    names == null ? volumes.names() : names,
                    name -> name + ": " + Units.bytes(volumes.deduplicate(name)) + " moved");
        }
    }

    @Command(
            name = "snapshot",
            mixinStandardHelpOptions = true,
            description = "Keeps what is in a volume of the cluster now, also while a VM writes to it.")
    static final class Snapshot extends AskCommand<Volumes.Moment> {
        @Parameters(paramLabel = "VOLUME")
        private String volume;

        @Option(
                names = "--name",
                paramLabel = "NAME",
                description = "it is called VOLUME@NAME (default: the next number)")
        private String name;

        @Override
        Volumes.Moment ask(ApiClient client) {
            return Jobs.run(client, Volumes.SNAPSHOT, new Volumes.Keep(name), volume, state -> {}, volume);
        }

        @Override
        void show(PrintWriter out, Volumes.Moment made) {
            out.println(made.name());
        }
    }

    @Command(
            name = "import",
            mixinStandardHelpOptions = true,
            description = "Makes a volume of the cluster of a folder, a tar, or a disk that is an ext4.")
    static final class Import extends AskCommand<Volumes.Volume> {
        @Parameters(index = "0", paramLabel = "NAME", description = "the new volume")
        private String name;

        @Parameters(index = "1", paramLabel = "FILE", description = "of this machine; '-' for what comes from stdin")
        private Path file;

        @Option(
                names = "--size",
                paramLabel = "SIZE",
                description = "its size (default: a disk's own; what files take and 128MiB)")
        private String size;

        @Option(names = "--host", paramLabel = "HOST", description = "where (default: the node's host)")
        private String host;

        @Override
        Volumes.Volume ask(ApiClient client) {
            Function<String, Volumes.Volume> use = path ->
                    Jobs.run(client, Volumes.IMPORT, new Volumes.FromFile(path, size, host), name, state -> {}, name);
            if (file.toString().equals("-")) {
                return Upload.to(client, CliContext.current().in(), null, use);
            }
            if (!Files.isReadable(file)) {
                throw new CliException(CliException.NOT_FOUND, "cannot read " + file + ": check the path");
            }
            return Upload.to(client, file, null, use);
        }

        @Override
        void show(PrintWriter out, Volumes.Volume made) {
            out.println(made.name());
        }
    }
}
