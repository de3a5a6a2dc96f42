package dev.stardust.ops.cli.deploy;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.cli.ApiClient;
import dev.stardust.ops.cli.CliContext;
import dev.stardust.ops.cli.CliException;
import dev.stardust.ops.cli.access.TokenCommand;
import dev.stardust.ops.cli.image.ImageLoadCommand;
import dev.stardust.ops.cli.image.ImagePull;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.vm.HostDirectoryPlacement;
import dev.stardust.ops.compose.ServiceImage;
import dev.stardust.ops.compose.StoredValue;
import dev.stardust.ops.compose.Translation;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Images.Sought;
import dev.stardust.ops.resource.Secrets;
import dev.stardust.ops.resource.Volumes;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;

/** Gives a cluster what the translation of a Compose project refers to: images, stored values and host directories. */
final class ComposeSetup {
    /** How much a command may change. Each mode includes the earlier ones. */
    enum Mode {
        /** Changes nothing. */
        CHECK,
        /** Adds missing images, without which there is no plan. */
        PREVIEW,
        /** Stores values and creates directories, which a stored plan needs. */
        PLAN,
        /** Also replaces images, which other deployments may use. */
        DEPLOY
    }

    private static final int ID_DIGITS = 16;

    /** Too few to confirm the guess of a secret argument. */
    private static final int OPTION_DIGITS = 4;

    private final ApiClient client;
    private final Translation compose;
    private final Mode mode;
    private final boolean rebuilds;
    private final PrintStream err = CliContext.current().err();

    /** The images that this command has pulled or built. */
    private final Set<String> fetched = new HashSet<>();

    /** @param rebuilds whether to build images that exist */
    ComposeSetup(ApiClient client, Translation compose, Mode mode, boolean rebuilds) {
        this.client = client;
        this.compose = compose;
        this.mode = mode;
        this.rebuilds = rebuilds;
    }

    /** Returns whether the cluster has all images, which only a check may lack. */
    boolean run() {
        SecretCommand.requireSupport(client, "Compose files");
        try {
            requireVolumes();
            for (Path directory : compose.directories()) {
                if (mode.compareTo(Mode.PLAN) >= 0) {
                    Files.createDirectories(directory);
                }
                if (Files.exists(directory)) {
                    HostDirectoryPlacement.localHost(client, directory);
                }
            }
            boolean complete = true;
            // One service may use the image that another one builds.
            for (ServiceImage image : compose.images().stream()
                    .sorted(Comparator.comparing(each -> each.build() == null))
                    .toList()) {
                complete &= provide(image);
            }
            storeValues();
            return complete;
        } catch (IOException e) {
            throw new CliException(
                    CliException.REFUSED,
                    "cannot read or create a file of the project: " + e + ". Check its path and permissions");
        }
    }

    private void requireVolumes() {
        Set<String> missing = new TreeSet<>(compose.externalVolumes());
        if (!missing.isEmpty()) {
            Stream.of(client.ask(Volumes.LIST, null)).forEach(volume -> missing.remove(volume.name()));
        }
        missing.stream().findFirst().ifPresent(volume -> {
            throw new CliException(
                    CliException.NOT_FOUND,
                    "the external volume " + volume + " does not exist: create it with 'stardust volume create "
                            + volume + "'");
        });
    }

    private boolean provide(ServiceImage image) throws IOException {
        Sought sought = image.build() == null ? ImagePull.seek(client, image.reference(), false) : null;
        String pulled = sought == null || sought.reference() == null ? null : sought.image();
        if (pulled != null) {
            image.rename(pulled);
        } else if (image.build() != null
                || ImagePull.seek(client, image.name(), false).image() == null) {
            image.rename(TokenCommand.withPrefix(client, image.name()));
        }
        String name = image.name();
        // An image of that name from another reference is a different image. A built or loaded one has no reference.
        Sought local = pulled == null ? ImagePull.seek(client, name, false) : sought;
        boolean exists =
                pulled != null || (local.image() != null && (image.build() != null || local.reference() == null));
        boolean refreshes = mode == Mode.DEPLOY
                && (image.build() != null
                        ? rebuilds || image.policy().equals("build")
                        : image.policy().equals("always") && sought.reference() != null);
        if (fetched.contains(name) || (exists && !refreshes)) {
            return true;
        }
        if (image.build() == null && image.policy().equals("never")) {
            throw new CliException(
                    CliException.NOT_FOUND,
                    "the image " + image.reference() + " of " + image.service()
                            + " is not in the cluster, and its pull_policy is never: add it with 'stardust load'");
        }
        String what = "the image " + (image.build() == null ? sought.reference() : name) + " for " + image.service();
        if (mode == Mode.CHECK) {
            err.println("a deploy will " + (image.build() == null ? "pull " : "build ") + Printable.of(what));
            return false;
        }
        err.println((image.build() == null ? "pulling " : "building ") + Printable.of(what));
        if (image.build() == null) {
            pull(sought, name);
        } else {
            build(image, exists);
        }
        fetched.add(name);
        return true;
    }

    /** Like Docker, accepts a registry on loopback without TLS. */
    private void pull(Sought sought, String name) {
        try {
            ImagePull.byNode(client, sought, name, false, Map.of());
        } catch (CliException e) {
            if (!sought.reference().matches("(localhost|127\\.[0-9.]+|\\[::1])(:[0-9]+)?/.*")) {
                throw e;
            }
            ImagePull.byNode(client, sought, name, true, Map.of());
        }
    }

    /** An import can give the same files another disk, so a build that has changed nothing must not be imported again. */
    private void build(ServiceImage image, boolean exists) throws IOException {
        Path work = Files.createTempDirectory("stardust-build-");
        try {
            // The cluster records the archive's name, which therefore holds the options and the image's id.
            String before = exists
                    ? String.valueOf(
                            client.ask(Images.INSPECT, null, image.name()).source())
                    : "";
            String options =
                    "build-" + Sha256.of(image.build().options().toString()).substring(0, OPTION_DIGITS) + "-";
            Path archive = image.build()
                    .run(
                            image.name(),
                            work,
                            before.startsWith(options),
                            CliContext.current().environment(),
                            err);
            String id = ImageLoadCommand.manifestField(archive, "the built image", "Config")
                    .orElseGet(work::toString);
            String source = options + Sha256.of(id).substring(0, ID_DIGITS) + ".tar";
            if (!source.equals(before)) {
                ImageLoadCommand.replace(client, Files.move(archive, work.resolve(source)), image.name());
            }
        } finally {
            try (Stream<Path> files = Files.list(work)) {
                files.forEach(file -> file.toFile().delete());
            }
            Files.delete(work);
        }
    }

    private void storeValues() throws IOException {
        Set<String> notes = new LinkedHashSet<>();
        for (StoredValue value : compose.values()) {
            Secrets.Stored stored = SecretCommand.send(
                    client,
                    value.name(),
                    value.read(),
                    value.directory(),
                    request -> client.askWith(
                            "store=" + (mode.compareTo(Mode.PLAN) >= 0), Secrets.STAGE, request, value.name()));
            value.storedAs(stored.version());
            notes.addAll(stored.notes());
        }
        notes.forEach(err::println);
    }
}
