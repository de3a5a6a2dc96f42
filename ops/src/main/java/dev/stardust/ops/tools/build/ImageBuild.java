package dev.stardust.ops.tools.build;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;

/**
 * Builds a container image from a Dockerfile with buildah, podman or docker.
 *
 * @param context a directory or a URL
 * @param dockerfile its path, which may be relative to the context; null for the builder's default
 * @param inline the text of the Dockerfile, or null
 * @param options further options that all three builders know
 */
public record ImageBuild(String context, String dockerfile, String inline, List<String> options) {
    private static final List<String> BUILDERS = List.of("buildah", "podman", "docker");

    /**
     * Builds the image, and returns its archive in {@code work}.
     *
     * @param cached whether the builder may use its cache for a build with arguments
     * @param environment the caller's, whose {@code PATH} selects the builder
     * @param log receives the builder's output
     * @throws ClusterException REFUSED if there is no builder, or if the build fails
     */
    public Path run(String name, Path work, boolean cached, Map<String, String> environment, OutputStream log)
            throws IOException {
        ImageBuilder builder = ImageBuilder.find(BUILDERS, environment)
                .orElseThrow(
                        () -> new ClusterException(
                                ErrorCode.REFUSED,
                                "cannot build the image " + name
                                        + ": none of buildah, podman and docker is installed. Install the package buildah, for example with 'sudo apt install buildah'"));
        return run(builder, name, work, cached, log, () -> false);
    }

    /** Returns the name of a build's result in the builder's storage. */
    static String tagOf(String name) {
        return "localhost/" + name + ":stardust";
    }

    /** Builds the image with the given builder, and fails soon after {@code cancelled} has become true. */
    public Path run(
            ImageBuilder builder, String name, Path work, boolean cached, OutputStream log, BooleanSupplier cancelled)
            throws IOException {
        String tag = tagOf(name);
        Path archive = work.resolve("image.tar");
        List<String> build = new ArrayList<>(List.of("build", "--tag", tag));
        if (!builder.program().endsWith("docker")) {
            build.addAll(List.of("--format", "docker", "--layers")); // The OCI format has no HEALTHCHECK.
            // The cache of buildah 1.28 ignores the values of arguments in ENV steps.
            if (!cached && options.stream().anyMatch(option -> option.startsWith("--build-arg="))) {
                build.add("--no-cache");
            }
        }
        if (inline != null) {
            build.add("--file=" + Files.writeString(work.resolve("Dockerfile"), inline));
        } else if (dockerfile != null) {
            build.add("--file=" + (context.startsWith("/") ? Path.of(context).resolve(dockerfile) : dockerfile));
        }
        build.addAll(options);
        build.add(context);
        List<String> save = builder.program().endsWith("buildah")
                ? List.of("push", "--quiet", tag, "docker-archive:" + archive + ":" + tag)
                : List.of("save", "--output", archive.toString(), tag);
        for (List<String> arguments : List.of(build, save)) {
            int code = builder.execute(arguments, log, cancelled);
            if (code != 0) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot build the image " + name + ": '"
                                + builder.program().getFileName() + " " + arguments.get(0) + "' exited with code "
                                + code + ". Its output is above");
            }
        }
        return archive;
    }
}
