package dev.stardust.ops.cli.volume;

import dev.stardust.chunk.format.TreeEntry;
import dev.stardust.chunk.format.TreeImage;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.support.OutputFile;
import dev.stardust.ops.cli.support.Printable;
import java.io.BufferedOutputStream;
import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The {@code stardust files} commands, which manage file trees in a local chunk store. */
@Command(
        name = "files",
        mixinStandardHelpOptions = true,
        synopsisSubcommandLabel = "COMMAND",
        description = {
            "Archive directories in a local deduplicating store.",
            "Each file is stored separately: small files are packed together, and identical data is"
                    + " stored once. A tree is an image of kind 'files', so 'image ls', 'stats', 'scrub', 'rm' and"
                    + " 'gc' also apply to it."
        },
        footer = "stardust files import --store ./store ./site",
        subcommands = {
            FilesCommand.Import.class,
            FilesCommand.ListFiles.class,
            FilesCommand.Cat.class,
            FilesCommand.Export.class
        })
public final class FilesCommand {
    private FilesCommand() {}

    @Command(
            name = "import",
            mixinStandardHelpOptions = true,
            description = {
                "Archive a directory or tar file in the local store, as individual files instead of a disk.",
                "SOURCE is a directory, a tar archive (plain, gzip or zstd), an OCI image layout or the"
                        + " output of 'docker save'. Owners, modes, times, links, devices and extended attributes are"
                        + " preserved."
            },
            footer = "stardust files import --store ./store --name site ./public")
    static final class Import extends StoreAction {
        @Option(
                names = "--name",
                paramLabel = "NAME",
                description = "Name the new image (default: the name of SOURCE).")
        private String name;

        @Parameters(paramLabel = "SOURCE", description = "Directory or archive to import.")
        private Path source;

        @Override
        void act(LocalStore local) throws IOException {
            if (!Files.isReadable(source)) {
                throw new CliException(CliException.NOT_FOUND, "cannot read " + source + ": check the path");
            }
            Path full = source.toAbsolutePath().normalize();
            String image = name != null || full.getFileName() == null
                    ? name
                    : full.getFileName().toString().replaceFirst("\\.(tgz|tar|tar\\.(gz|zst))$", "");
            if (image == null) {
                throw new CliException(
                        CliException.USAGE, "cannot derive an image name from " + source + ": set one with --name");
            }
            ImportResult result = local.importFiles(image, full);
            out().printf(
                            "%s: %d entries, %s in %d chunks, %d new, %s stored%n",
                            image,
                            local.files(image).names(),
                            Sizes.format(result.sizeBytes()),
                            result.chunks(),
                            result.newChunks(),
                            Sizes.format(result.storedBytes()));
        }
    }

    @Command(
            name = "ls",
            mixinStandardHelpOptions = true,
            description = {
                "List the files in an archived directory.",
                "The columns are type and mode, owner, group, size in bytes, modification time and path."
            },
            footer = "stardust files ls --store ./store site /css")
    static final class ListFiles extends StoreAction {
        private static final DateTimeFormatter TIME =
                DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm:ss").withZone(ZoneOffset.UTC);

        @Parameters(index = "0", paramLabel = "NAME", description = "Name given to the directory by 'files import'.")
        private String name;

        @Parameters(
                index = "1",
                arity = "0..1",
                paramLabel = "PATH",
                description = "List only this file or subdirectory (default: everything).")
        private String path;

        @Override
        void act(LocalStore local) throws IOException {
            String wanted = path == null ? "" : path.replaceAll("^[./]+|/+$", "");
            local.files(name).forEach(entry -> {
                if (wanted.isEmpty()
                        || entry.path().equals(wanted)
                        || entry.path().startsWith(wanted + "/")) {
                    show(entry);
                }
                return true;
            });
        }

        private void show(TreeEntry entry) {
            String to = entry.target().isEmpty() ? "" : (entry.isFile() ? " = /" : " -> ") + entry.target();
            out().printf(
                            "%s%04o %5d %5d %12d %s /%s%s%n",
                            entry.kind(),
                            entry.mode(),
                            entry.uid(),
                            entry.gid(),
                            entry.sizeBytes(),
                            TIME.format(Instant.ofEpochSecond(entry.modifiedS())),
                            Printable.of(entry.path()),
                            Printable.of(to));
        }
    }

    @Command(
            name = "cat",
            mixinStandardHelpOptions = true,
            description = {
                "Write one file of an archived directory to standard output.",
                "With --hash, the file is looked up in all trees of the store."
            },
            footer = "stardust files cat --store ./store site /index.html")
    static final class Cat extends StoreAction {
        @Option(
                names = "--hash",
                paramLabel = "HEX",
                description =
                        "Find the file by its BLAKE3 hash instead of NAME and PATH. Works for files up to 16 KiB.")
        private String hash;

        @Parameters(
                index = "0",
                arity = "0..1",
                paramLabel = "NAME",
                description = "Name given to the directory by 'files import'.")
        private String name;

        @Parameters(
                index = "1",
                arity = "0..1",
                paramLabel = "PATH",
                description = "Path of the file within the archived directory.")
        private String path;

        @Override
        void act(LocalStore local) throws IOException {
            try (OutputStream to = stdout()) {
                if (hash != null) {
                    if (!hash.matches("[0-9a-f]{64}")) {
                        throw new CliException(CliException.USAGE, "--hash must be 64 lowercase hexadecimal digits");
                    }
                    local.copyFile(hash, to);
                    return;
                }
                if (name == null || path == null) {
                    throw new CliException(CliException.USAGE, "specify an image NAME and a PATH in it, or --hash");
                }
                TreeImage tree = local.files(name);
                TreeEntry file = tree.find(path);
                if (!file.isFile()) {
                    throw new CliException(CliException.USAGE, path + " is not a regular file");
                }
                tree.copy(file, to);
            }
        }
    }

    @Command(
            name = "export",
            mixinStandardHelpOptions = true,
            description = {
                "Export an archived directory as a tar file.",
                "To restore all metadata, unpack it with 'tar --xattrs --xattrs-include=*'."
            },
            footer = "stardust files export --store ./store site site.tar")
    static final class Export extends StoreAction {
        @Parameters(index = "0", paramLabel = "NAME", description = "Name given to the directory by 'files import'.")
        private String name;

        @Parameters(index = "1", paramLabel = "TAR", description = "Tar file to create, or - for standard output.")
        private Path target;

        @Override
        void act(LocalStore local) throws IOException {
            TreeImage tree = local.files(name);
            if (target.toString().equals("-")) {
                tree.exportTar(stdout());
                return;
            }
            if (Files.exists(target, LinkOption.NOFOLLOW_LINKS)) {
                throw new FileAlreadyExistsException(target.toString(), null, "the file exists: remove it first");
            }
            OutputFile.write(target, tree::exportTar);
        }
    }

    /** Standard output, flushed when it is closed, but not closed. */
    private static OutputStream stdout() {
        return new FilterOutputStream(
                new BufferedOutputStream(CliContext.current().out())) {
            @Override
            public void write(byte[] bytes, int offset, int length) throws IOException {
                out.write(bytes, offset, length);
            }

            @Override
            public void close() throws IOException {
                flush();
            }
        };
    }
}
