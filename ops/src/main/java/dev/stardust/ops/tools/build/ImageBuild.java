package dev.stardust.ops.tools.build;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;

/**
 * Builds a container image from a Dockerfile with buildah, podman or docker.
 *
 * @param context a directory or a URL
 * @param dockerfile its path, which may be relative to the context; null for the builder's default
 * @param inline the text of the Dockerfile, or null
 * @param target the last stage; empty for that of the Dockerfile
 * @param options further options that all three builders know
 */
public record ImageBuild(
        String context,
        String dockerfile,
        String inline,
        Map<String, String> arguments,
        Map<String, String> labels,
        String target,
        List<String> options) {
    private static final List<String> BUILDERS = List.of("buildah", "podman", "docker");

    /**
     * Builds the image, and returns its archive in {@code work}.
     *
     * @param environment the caller's, whose {@code PATH} selects the builder
     * @param log receives the builder's output
     * @throws ClusterException REFUSED if there is no builder, or if the build fails
     */
    public Path run(String name, Path work, Map<String, String> environment, OutputStream log) throws IOException {
        ImageBuilder builder = ImageBuilder.find(BUILDERS, environment)
                .orElseThrow(
                        () -> new ClusterException(
                                ErrorCode.REFUSED,
                                "cannot build the image " + name
                                        + ": none of buildah, podman and docker is installed. Install the package buildah, for example with 'sudo apt install buildah'"));
        return run(builder, name, work, log, () -> false);
    }

    /** Returns the name of a build's result in the builder's storage. */
    static String tagOf(String name) {
        return "localhost/" + name + ":stardust";
    }

    /** Builds the image with the given builder, and fails soon after {@code cancelled} has become true. */
    public Path run(ImageBuilder builder, String name, Path work, OutputStream log, BooleanSupplier cancelled)
            throws IOException {
        String tag = tagOf(name);
        Path archive = work.resolve("image.tar");
        List<String> build = new ArrayList<>(List.of("build", "--tag", tag));
        build.addAll(builder.program().endsWith("docker") ? plainOptions(work) : buildahOptions(work));
        build.addAll(asOptions("--build-arg=", arguments));
        build.addAll(options);
        build.add(context);
        List<String> save = builder.program().endsWith("buildah")
                ? List.of("push", "--quiet", tag, "docker-archive:" + archive + ":" + tag)
                : List.of("save", "--output", archive.toString(), tag);
        for (List<String> command : List.of(build, save)) {
            int code = builder.execute(command, log, cancelled);
            if (code != 0) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot build the image " + name + ": '"
                                + builder.program().getFileName() + " " + command.get(0) + "' exited with code "
                                + code + ". Its output is above");
            }
        }
        return archive;
    }

    /** Returns the options for buildah and podman, whose cache is right only for a text from {@link Dockerfile#text}. */
    private List<String> buildahOptions(Path work) throws IOException {
        List<String> all = new ArrayList<>(List.of("--format", "docker")); // The OCI format has no HEALTHCHECK.
        Optional<Path> file = inline == null ? localFile() : Optional.empty();
        if ((inline == null && file.isEmpty()) || asOptions("", labels).stream().anyMatch(Dockerfile::hasLineBreak)) {
            all.add("--layers=" + (arguments.isEmpty() && labels.isEmpty()));
            all.addAll(plainOptions(work));
            return all;
        }
        String text = file.isEmpty() ? inline : new String(Files.readAllBytes(file.get()), StandardCharsets.UTF_8);
        Path copy = Files.writeString(
                work.resolve("Dockerfile"),
                Dockerfile.parse(text, arguments, target).text(labels));
        // The builder looks for these exclusions beside the file that it reads.
        for (String suffix : List.of(".dockerignore", ".containerignore")) {
            if (file.isPresent() && Files.isRegularFile(Path.of(file.get() + suffix))) {
                Files.copy(Path.of(file.get() + suffix), Path.of(copy + suffix));
            }
        }
        all.addAll(List.of("--layers", "--file=" + copy));
        return all;
    }

    /** Returns the Dockerfile that buildah would read; empty if it is missing, or if the context is a URL. */
    private Optional<Path> localFile() {
        return (dockerfile == null ? Stream.of("Containerfile", "Dockerfile") : Stream.of(dockerfile))
                .filter(name -> context.startsWith("/"))
                .map(name -> Path.of(context).resolve(name))
                .filter(Files::isRegularFile)
                .findFirst();
    }

    /** Returns the options that leave the Dockerfile, the target and the labels to the builder. */
    private List<String> plainOptions(Path work) throws IOException {
        List<String> all = new ArrayList<>(asOptions("--label=", labels));
        if (!target.isEmpty()) {
            all.add("--target=" + target);
        }
        if (inline != null) {
            all.add("--file=" + Files.writeString(work.resolve("Dockerfile"), inline));
        } else if (dockerfile != null) {
            all.add("--file=" + (context.startsWith("/") ? Path.of(context).resolve(dockerfile) : dockerfile));
        }
        return all;
    }

    private static List<String> asOptions(String option, Map<String, String> values) {
        return new TreeMap<>(values)
                .entrySet().stream()
                        .map(value -> option + value.getKey() + "=" + value.getValue())
                        .toList();
    }
}
