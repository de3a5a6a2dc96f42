package dev.stardust.ops.tools.build;

import dev.stardust.chunk.format.ArchiveImage;
import dev.stardust.chunk.format.Ext4;
import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.chunk.store.file.Tool;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/**
 * Builds a Debian root file system with mmdebstrap, as an unpartitioned ext4 disk, and keeps it in the user's cache.
 *
 * @param suite the Debian release, for example bookworm
 * @param packages the packages to install in addition to the minimal base system
 * @param sizeBytes the size of the disk; the file is sparse
 */
public record DebianImage(String suite, List<String> packages, long sizeBytes) {
    /** The default packages: network tools, process tools and CA certificates. */
    public static final List<String> USUAL_PACKAGES = List.of("iproute2", "procps", "ca-certificates");

    /** The default Debian release. */
    public static final String USUAL_SUITE = "bookworm";

    /** A fixed timestamp (2024-01-01) that makes builds reproducible. */
    private static final String EPOCH_S = "1704067200";

    /** Removes the build host's name, name servers and machine id from the image. */
    private static final String CLEAN =
            "rm -f \"$1/etc/resolv.conf\"; echo debian > \"$1/etc/hostname\"; : > \"$1/etc/machine-id\"";

    public DebianImage {
        packages = List.copyOf(packages);
        if (!suite.matches("[a-z][a-z0-9.-]{0,39}")) {
            throw new IllegalArgumentException("'" + suite + "' is not a valid Debian release name, such as bookworm");
        }
        for (String name : packages) {
            if (!name.matches("[a-z0-9][a-z0-9.+-]{0,99}")) {
                throw new IllegalArgumentException(
                        "'" + name + "' is not a valid Debian package name, such as iproute2");
            }
        }
    }

    /** The cached image's path, whether or not it is there. */
    public Path cached() {
        return BuildCache.directory().resolve(name());
    }

    private String name() {
        return "debian-" + suite + "-" + uuid().toString().substring(0, 8) + ".ext4";
    }

    /** Derives the file system UUID from the parameters, so that builds are reproducible. */
    private UUID uuid() {
        String what = "stardust debian " + suite + " " + packages + " " + sizeBytes + DebianArchive.settings();
        return UUID.nameUUIDFromBytes(what.getBytes(StandardCharsets.UTF_8));
    }

    /**
     * Checks that the build tools are installed.
     *
     * @throws IOException naming the package to install
     */
    public static void requireTools() throws IOException {
        BuildTools.requireDebianMakers();
    }

    /** Returns the cached image, building it first if needed. A build takes 20 to 60 s. */
    public Path make() throws IOException {
        return BuildCache.file(name(), (file, work) -> {
            requireTools();
            Path tar = work.resolve("root.tar");
            // mmdebstrap runs apt as another user, who may be unable to enter the cache or the user's TMPDIR.
            Path keys = Files.createTempFile(Path.of("/tmp"), "stardust-keys-", ".gpg");
            try {
                Files.write(keys, DebianArchive.keys());
                Files.setPosixFilePermissions(keys, PosixFilePermissions.fromString("rw-r--r--"));
                Tool.run("mmdebstrap", "to build a Debian root file system", bootstrap(tar, keys));
            } finally {
                Files.delete(keys);
            }
            Files.createFile(file);
            ArchiveImage.make(tar, file, work, new Ext4.Shape(sizeBytes, uuid()));
        });
    }

    private List<String> bootstrap(Path tar, Path keys) throws IOException {
        List<String> command = new ArrayList<>(List.of(
                "env",
                "SOURCE_DATE_EPOCH=" + EPOCH_S,
                "mmdebstrap",
                "--quiet",
                "--keyring=" + keys,
                "--variant=minbase",
                "--mode=" + (ProcessUser.isRoot() ? "root" : "unshare"),
                "--dpkgopt=path-exclude=/usr/share/doc/*",
                "--dpkgopt=path-exclude=/usr/share/man/*",
                "--dpkgopt=path-exclude=/usr/share/locale/*",
                "--aptopt=Apt::Install-Recommends false",
                "--customize-hook=" + CLEAN));
        if (!packages.isEmpty()) {
            command.add("--include=" + String.join(",", packages));
        }
        command.addAll(List.of(suite, tar.toString()));
        DebianArchive.configuredSources(suite).forEach(source -> command.add("deb " + source));
        return command;
    }
}
