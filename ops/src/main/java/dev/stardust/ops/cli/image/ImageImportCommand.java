package dev.stardust.ops.cli.image;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.access.TokenCommand;
import dev.stardust.ops.cli.context.ByteProgress;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.OutputOptions;
import dev.stardust.ops.cli.support.StoreOption;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "import",
        mixinStandardHelpOptions = true,
        description = {
            "Import a disk image, archive or directory as an image.",
            "Disk formats are raw, ISO, qcow2, VMDK, VDI, VHD, VHDX and OVA. Tar archives and"
                    + " directories are converted to ext4, and container images keep their layers. Container images and disks that contain a"
                    + " kernel and an initrd are bootable.",
            "The data is split into chunks, deduplicated, compressed and distributed over the cluster."
                    + " With --store it goes into a local chunk store instead."
        },
        footer = {
            "stardust image import --name debian debian-12.qcow2",
            "stardust image import --store ./store disk.raw"
        })
final class ImageImportCommand implements Callable<Integer> {
    /** Format and compression suffixes, which are removed from the default image name. */
    private static final String ENDING =
            "(?i)(\\.(raw|img|ext4|qcow2?|vmdk|vdi|vhdx?|ova|tar|tgz|txz|tbz2?))?(\\.(gz|zst|xz|bz2|zip))?$";

    @Mixin
    private NodeOptions node;

    @Mixin
    private OutputOptions output;

    @Option(
            names = "--name",
            paramLabel = "NAME",
            description = "Name the new image (default: derived from the file name).")
    private String name;

    @Mixin
    private StoreOption store;

    @Mixin
    private BootOptions boot;

    @Option(
            names = "--sha256",
            description = "With --store, also compute the SHA-256 of the whole image. A node always does this.")
    private boolean sha256;

    @Parameters(
            paramLabel = "FILE",
            description = "Local file or directory, or - for standard input. It is uploaded if the node cannot read"
                    + " it directly.")
    private Path file;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() throws IOException {
        boolean stdin = file.toString().equals("-");
        if (!stdin && !Files.isReadable(file)) {
            throw new CliException(CliException.NOT_FOUND, "cannot read " + file + ": check the path");
        }
        if (store.isGiven() && boot.isGiven()) {
            throw new CliException(
                    CliException.USAGE, "boot options apply only to images in a cluster: omit them with --store");
        }
        if (stdin && name == null) {
            throw new CliException(CliException.USAGE, "an image from standard input needs a --name");
        }
        String image = name != null ? name : nameOf(file);
        JsonNode r;
        if (store.isGiven()) {
            r = importHere(image, stdin);
        } else {
            r = stdin
                    ? ImageImport.byNode(
                            node.client(), image, CliContext.current().in(), boot.json())
                    : ImageImport.byNode(node.client(), image, file, boot.json());
        }
        output.print(spec.commandLine().getOut(), r, out -> ImageImport.show(out, image, r));
        return 0;
    }

    /** Derives the default image name. A cluster allows fewer characters in names than a file system does. */
    private String nameOf(Path named) {
        String plain =
                named.toAbsolutePath().normalize().getFileName().toString().replaceFirst(ENDING, "");
        return store.isGiven()
                ? plain
                : TokenCommand.withPrefix(node.client(), IsoImport.nameOf(Path.of(plain.isEmpty() ? "image" : plain)));
    }

    private JsonNode importHere(String image, boolean stdin) throws IOException {
        try (LocalStore local = store.open();
                ByteProgress bar = ByteProgress.of(image)) {
            ImportResult result = stdin
                    ? local.importStream(image, "stdin", CliContext.current().in(), sha256, bar::to)
                    : local.importFile(image, file, sha256, bar::to);
            return ApiClient.JSON
                    .createObjectNode()
                    .put("name", image)
                    .put("sizeBytes", result.sizeBytes())
                    .put("chunks", result.chunks())
                    .put("newChunks", result.newChunks())
                    .put("storedBytes", result.storedBytes())
                    .put("manifest", local.image(image).manifest())
                    .put("sha256", result.sha256());
        }
    }
}
