package dev.stardust.ops.cli.volume;

import dev.stardust.chunk.offline.ImageRecord;
import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.chunk.offline.LocalVolumes;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.move.VolumeMoveCommand;
import dev.stardust.ops.cli.support.Bytes;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.Upload;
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
            "Manage volumes: persistent disks that outlive VMs.",
            "By default these commands work on the cluster's volumes, which 'stardust run -v' mounts in"
                    + " VMs. With --store they work on a local chunk store, where a volume starts empty or as a"
                    + " copy-on-write layer over an image or another volume."
        },
        footer = {"stardust volume create data", "stardust volume ls"},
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
            VolumeUpdateCommand.class,
            VolumeMoveCommand.class,
            VolumeCommand.Dedup.class,
            VolumeListCommands.Remove.class,
            VolumeDataCommands.Read.class,
            VolumeDataCommands.Write.class,
            VolumeDataCommands.Discard.class,
            VolumeDataCommands.Export.class,
            VolumeDataCommands.Diff.class
        })
public final class VolumeCommand {
    @Command(
            name = "clone",
            mixinStandardHelpOptions = true,
            description = {
                "Clone a volume or a volume snapshot (VOLUME@NAME).",
                "The clones share their data with the source."
            },
            footer = "stardust volume clone data data-test")
    static final class Clone extends StoreOrClusterAction {
        @Option(
                names = "--host",
                paramLabel = "HOST",
                description = "Create the clones on this host (default: the host of the source volume).")
        private String host;

        @Parameters(index = "1..*", arity = "1..*", paramLabel = "CLONE", description = "Names of the new volumes.")
        private List<String> to;

        @Override
        void act(LocalStore local) throws IOException {
            requireCluster(host != null, "--host");
            loop.printEach(to, copy -> {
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
            description = {
                "Create an image from a volume in a local chunk store.",
                "All layers of the volume are merged into the image. The volume stays usable, as a layer"
                        + " over the new image."
            },
            footer = "stardust volume seal --store ./store data golden")
    static final class Seal extends VolumeAction {
        @Parameters(index = "1", paramLabel = "IMAGE", description = "Name of the new image.")
        private String image;

        @Override
        void act(LocalStore local) throws IOException {
            ImageRecord sealed = local.volumes().seal(name, image);
            out().printf("%s: %s%n", sealed.name(), Sizes.format(sealed.sizeBytes()));
        }
    }

    @Command(
            name = "reset",
            mixinStandardHelpOptions = true,
            description = {
                "Reset a volume to its initial contents or to a snapshot.",
                "In a cluster, a snapshot of the current contents is taken first, unless --forget is given."
                        + " In a local chunk store, all writes since the volume was created, cloned, sealed or resized"
                        + " are discarded without a snapshot."
            },
            footer = {"stardust volume reset data", "stardust volume reset data data@1"})
    static final class Reset extends StoreOrClusterAction {
        @Parameters(
                index = "1",
                arity = "0..1",
                paramLabel = "SNAPSHOT",
                description = "Snapshot to restore (default: the volume's initial contents).")
        private String snapshot;

        @Option(
                names = "--to",
                paramLabel = "SNAPSHOT",
                description = "Restore this snapshot; the same as the SNAPSHOT argument.")
        private String option;

        @Option(names = "--forget", description = "Do not take a snapshot of the current contents first.")
        private boolean forget;

        @Override
        void ask(ApiClient client) {
            if (snapshot != null && option != null) {
                throw new CliException(CliException.USAGE, "specify the snapshot only once: omit --to");
            }
            String to = snapshot == null ? option : snapshot;
            Volumes.WentBack done =
                    Jobs.run(client, Volumes.RESET, new Volumes.GoBack(to, forget), name, state -> {}, name);
            out().println(name + " was reset to " + (to == null ? "its initial contents" : to)
                    + (done.kept() == null ? "" : "; its previous contents are saved as " + done.kept()));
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
            description = {
                "Change the size of a volume.",
                "A cluster volume can only grow; its file system grows with it, also while a VM writes to it. A volume in a"
                        + " local chunk store can also shrink: data beyond the new size is lost, and added space reads"
                        + " as zeros."
            },
            footer = "stardust volume resize data 20GiB")
    static final class Resize extends StoreOrClusterAction {
        @Parameters(index = "1", paramLabel = "SIZE", converter = Bytes.class, description = "New size, such as 20GiB.")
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
            description = "Deduplicate the data written to volumes in a local chunk store.",
            footer = "stardust volume dedup --store ./store")
    static final class Dedup extends StoreAction {
        @Parameters(arity = "0..*", paramLabel = "NAME", description = "Volumes to deduplicate (default: all).")
        private List<String> names;

        @Override
        void act(LocalStore local) throws IOException {
            LocalVolumes volumes = local.volumes();
            loop.printEach(
                    names == null ? volumes.names() : names,
                    name -> name + ": " + Sizes.format(volumes.deduplicate(name)) + " moved");
        }
    }

    @Command(
            name = "snapshot",
            mixinStandardHelpOptions = true,
            description = "Take a snapshot of a cluster volume, even while it is in use.",
            footer = "stardust volume snapshot data --name nightly")
    static final class Snapshot extends ResultCommand<Volumes.Moment> {
        @Parameters(paramLabel = "VOLUME", description = "Name of the volume.")
        private String volume;

        @Option(
                names = "--name",
                paramLabel = "NAME",
                description = "Name the snapshot VOLUME@NAME (default: the next free number).")
        private String name;

        @Override
        protected Volumes.Moment fetch(ApiClient client) {
            return Jobs.run(client, Volumes.SNAPSHOT, new Volumes.Keep(name), volume, state -> {}, volume);
        }

        @Override
        protected void show(PrintWriter out, Volumes.Moment made) {
            out.println(made.name());
        }
    }

    @Command(
            name = "import",
            mixinStandardHelpOptions = true,
            description = "Create a cluster volume from a directory, tar archive or ext4 image.",
            footer = "stardust volume import site ./public")
    static final class Import extends ResultCommand<Volumes.Volume> {
        @Parameters(index = "0", paramLabel = "NAME", description = "Name of the new volume.")
        private String name;

        @Parameters(
                index = "1",
                paramLabel = "FILE",
                description = "Local directory, tar archive or ext4 disk image, or - for standard input.")
        private Path file;

        @Option(
                names = "--size",
                paramLabel = "SIZE",
                description =
                        "Set the volume's size, such as 10GiB (default: the size of the disk image, or the size of"
                                + " the files plus 128MiB).")
        private String size;

        @Option(
                names = "--host",
                paramLabel = "HOST",
                description = "Create the volume on this host (default: the host of the node you connect to).")
        private String host;

        @Override
        protected Volumes.Volume fetch(ApiClient client) {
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
        protected void show(PrintWriter out, Volumes.Volume made) {
            out.println(made.name());
        }
    }
}
