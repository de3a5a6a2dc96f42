package dev.stardust.ops.cli.image;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.store.file.TemporaryDirectory;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.access.TokenCommand;
import dev.stardust.ops.cli.support.Bytes;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.OutputOptions;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.tools.build.BuildCache;
import dev.stardust.ops.tools.build.BusyboxImage;
import dev.stardust.ops.tools.build.DebianImage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

@Command(
        name = "build",
        mixinStandardHelpOptions = true,
        description = {
            "Build a bootable Debian or BusyBox image.",
            "The image is built on this machine and then imported into the cluster."
        },
        footer = "stardust image build busybox",
        subcommands = {ImageBuildCommand.Debian.class, ImageBuildCommand.Busybox.class})
public final class ImageBuildCommand {
    /** The root device of an image whose file system fills the whole disk. */
    private static final String WHOLE_DISK = "/dev/vda";

    /** Base class that builds an image locally and imports it. */
    public abstract static class Build implements Callable<Integer> {
        @Mixin
        private NodeOptions node;

        @Mixin
        private OutputOptions output;

        @Option(
                names = "--name",
                paramLabel = "NAME",
                description = "Name the new image (default: debian or busybox, after the subcommand).")
        private String name;

        @Option(
                names = "--kernel",
                paramLabel = "NAME",
                description =
                        "Boot the image with this kernel from 'stardust kernel ls' (default: as described above).")
        private String kernel;

        @Spec
        private CommandSpec spec;

        private final String usualName;
        private final String shell;

        Build(String usualName, String shell) {
            this.usualName = usualName;
            this.shell = shell;
        }

        /** Builds the image file. {@code work} is an empty directory that is deleted afterwards. */
        abstract Path make(Path work) throws IOException;

        /** The kernel to use without {@code --kernel}, or null for the cluster's default kernel. */
        abstract String usualKernel(ApiClient client) throws IOException;

        @Override
        public final Integer call() throws IOException {
            ApiClient client = node.client();
            String image = name == null ? TokenCommand.withPrefix(client, usualName) : name;
            requireNew(client, image);
            if (kernel != null) {
                requireKernel(client);
            }
            JsonNode imported = build(client, image);
            output.print(spec.commandLine().getOut(), imported, out -> ImageImport.show(out, image, imported));
            return 0;
        }

        public final JsonNode build(ApiClient client, String image) throws IOException {
            try (TemporaryDirectory work = new TemporaryDirectory(BuildCache.newDirectory())) {
                return ImageImport.byNode(client, image, make(work.path()), boot(client));
            }
        }

        /** Prints a progress message. */
        final void say(String text) {
            spec.commandLine().getErr().println(text);
            spec.commandLine().getErr().flush();
        }

        private Map<String, Object> boot(ApiClient client) throws IOException {
            Map<String, Object> boot = new LinkedHashMap<>();
            boot.put("mode", "wanted");
            String chosen = kernel == null ? usualKernel(client) : kernel;
            if (chosen != null) {
                boot.put("kernel", chosen);
            }
            boot.put("root", WHOLE_DISK);
            boot.put("rootType", "ext4");
            boot.put("init", "agent");
            boot.put("args", "");
            boot.put("command", List.of(shell));
            return boot;
        }

        /** Checks the name before the build, which can take minutes. */
        private static void requireNew(ApiClient client, String image) {
            for (JsonNode each : client.tree(Images.LIST, null, "")) {
                if (each.path("name").asText().equals(image)) {
                    throw new CliException(
                            CliException.CONFLICT, "image " + image + " already exists: choose another --name");
                }
            }
        }

        private void requireKernel(ApiClient client) {
            List<String> names = new ArrayList<>();
            client.tree(Images.KERNELS, null, "")
                    .forEach(each -> names.add(each.path("name").asText()));
            if (!names.contains(kernel)) {
                throw new CliException(
                        CliException.NOT_FOUND,
                        "there is no kernel " + kernel + "; available kernels: " + String.join(", ", names));
            }
        }
    }

    @Command(
            name = "debian",
            mixinStandardHelpOptions = true,
            description = {
                "Build a minimal Debian image.",
                "It includes iproute2, procps and ca-certificates, and boots with Debian's latest cloud"
                        + " kernel. Requires mmdebstrap and e2fsprogs, and fakeroot unless you are root."
            },
            footer = "stardust image build debian --packages curl,git")
    static final class Debian extends Build {
        @Option(
                names = "--suite",
                paramLabel = "SUITE",
                defaultValue = DebianImage.USUAL_SUITE,
                description = "Use this Debian release (default: ${DEFAULT-VALUE}).")
        private String suite;

        @Option(
                names = "--packages",
                paramLabel = "NAME",
                split = ",",
                description = "Install these additional packages, separated by commas.")
        private List<String> packages = List.of();

        @Option(
                names = "--size",
                paramLabel = "SIZE",
                defaultValue = "2GiB",
                converter = Bytes.class,
                description = "Set the disk size. Only written data uses space (default: ${DEFAULT-VALUE}).")
        private long sizeBytes;

        Debian() {
            super("debian", "/bin/bash");
        }

        @Override
        Path make(Path work) throws IOException {
            List<String> all = new ArrayList<>(DebianImage.USUAL_PACKAGES);
            all.addAll(packages);
            DebianImage image = image(all);
            if (!Files.exists(image.cached())) {
                DebianImage.requireTools();
                say("building a Debian root file system; this takes about a minute");
            }
            return image.make();
        }

        private DebianImage image(List<String> all) {
            try {
                return new DebianImage(suite, all, sizeBytes);
            } catch (IllegalArgumentException e) {
                throw new CliException(CliException.USAGE, e.getMessage());
            }
        }

        @Override
        String usualKernel(ApiClient client) throws IOException {
            return KernelImport.ensureCloud(client);
        }
    }

    @Command(
            name = "busybox",
            mixinStandardHelpOptions = true,
            description = {
                "Build a BusyBox image of a few MiB.",
                "It contains Debian's static BusyBox and boots with the default kernel. If there is no"
                        + " default kernel, Debian's latest cloud kernel is imported. Requires e2fsprogs, and fakeroot"
                        + " unless you are root."
            },
            footer = "stardust image build busybox")
    public static final class Busybox extends Build {
        @Option(
                names = "--size",
                paramLabel = "SIZE",
                converter = Bytes.class,
                description = "Set the disk size. Only written data uses space (default: 256MiB).")
        private long sizeBytes = 256L << 20;

        public Busybox() {
            super("busybox", "/bin/sh");
        }

        @Override
        Path make(Path work) throws IOException {
            return BusyboxImage.make(work, sizeBytes);
        }

        @Override
        String usualKernel(ApiClient client) throws IOException {
            for (JsonNode each : client.tree(Images.KERNELS, null, "")) {
                if (each.path("default").asBoolean()) {
                    return null;
                }
            }
            return KernelImport.ensureCloud(client);
        }
    }
}
