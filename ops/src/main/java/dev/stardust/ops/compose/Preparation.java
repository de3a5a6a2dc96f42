package dev.stardust.ops.compose;

import dev.stardust.chunk.registry.Registries;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Images.Sought;
import dev.stardust.ops.resource.Secrets;
import dev.stardust.ops.resource.Volumes;
import java.io.IOException;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Gives a cluster the images and values that a {@link Translation} refers to, and writes their names and versions into the
 * translation. It changes no VM. The CLI runs it for a local project, and a node for an uploaded one. Blocks.
 */
public final class Preparation {
    /** How much a preparation may change. Each mode includes the earlier ones. */
    public enum Mode {
        /** Changes nothing. */
        CHECK,
        /** Adds missing images, without which there is no plan. */
        PREVIEW,
        /** Stores values and creates directories, which a stored plan needs. */
        PLAN,
        /** Also replaces images as their pull_policy requires. Other deployments may use these images. */
        DEPLOY,
        /** Also builds the images that exist. */
        REBUILD;

        public boolean includes(Mode other) {
            return compareTo(other) >= 0;
        }
    }

    /** The requests to the cluster, which have the user's rights. */
    public interface Cluster {
        Volumes.Volume[] volumes();

        /** Resolves an image name. With {@code remote}, ignores the names of the cluster's images. */
        Sought seek(String name, boolean remote);

        /** Returns the name with the prefix of the user's token. */
        String withPrefix(String name);

        boolean isClone(String deployment);

        Deployments.Details deployment(String name);

        void pull(Sought image, String name, boolean plainHttp);

        /** Without {@code store}, only looks for a version that has the value. */
        Secrets.Stored stage(StoredValue value, boolean store) throws IOException;

        /** Shows a step to the user. The text can hold control characters from the project. */
        void report(String step);
    }

    /** The steps that need the machine which has the project. */
    public interface Workstation {
        /** Checks that the cluster can share the paths that the project binds live. */
        void shareDirectories(boolean create) throws IOException;

        /** Builds an image, and loads it into the cluster. */
        void build(ServiceImage image, boolean exists) throws IOException;
    }

    /**
     * The result of a preparation.
     *
     * @param complete whether the cluster has all images, which only a check may lack
     * @param notes the cluster's warnings
     */
    public record Result(boolean complete, List<String> notes) {}

    /** Matches a reference to a stored value, and captures its project. */
    private static final Pattern STORED_VALUE = Pattern.compile("(?<![\\w.-])([a-z0-9-]++)\\.[\\w.-]++@");

    private final Translation compose;
    private final Mode mode;
    private final Cluster cluster;
    private final Workstation workstation;

    /** The images that this preparation has pulled or built. */
    private final Set<String> fetched = new HashSet<>();

    /** Only a project without builds and writable directories, such as an uploaded one, may have a null workstation. */
    public Preparation(Translation compose, Mode mode, Cluster cluster, Workstation workstation) {
        this.compose = compose;
        this.mode = mode;
        this.cluster = cluster;
        this.workstation = workstation;
    }

    public Result run() throws IOException {
        requireVolumes();
        if (!compose.hostPaths().isEmpty()) {
            workstation.shareDirectories(mode.includes(Mode.PLAN));
        }
        boolean complete = true;
        keepBuildsPrivate();
        // One service may use the image that another one builds.
        for (ServiceImage image : compose.images().stream()
                .sorted(Comparator.comparing(each -> each.build() == null))
                .toList()) {
            complete &= image.build() == null ? provideByPull(image) : provideByBuild(image);
        }
        requireBorrowedVolumes();
        Set<String> notes = new LinkedHashSet<>();
        String cloneFile = compose.values().isEmpty() ? "" : fileOfClone();
        for (StoredValue value : compose.values()) {
            if (!keepValueOfOriginal(value, cloneFile)) {
                Secrets.Stored stored = cluster.stage(value, mode.includes(Mode.PLAN));
                value.storedAs(stored.version());
                notes.addAll(stored.notes());
            }
        }
        return new Result(complete, List.copyOf(notes));
    }

    /** Returns empty text unless the project is deployed to a clone or a restored copy. */
    private String fileOfClone() {
        List<Deployments.Version> history = cluster.isClone(compose.name())
                ? cluster.deployment(compose.name()).history()
                : List.of();
        return history.isEmpty()
                ? ""
                : Objects.requireNonNullElse(history.get(history.size() - 1).text(), "");
    }

    /** A clone starts with the values of its original. An equal value under another name would replace its VMs. */
    private boolean keepValueOfOriginal(StoredValue value, String cloneFile) throws IOException {
        for (String project : STORED_VALUE
                .matcher(cloneFile)
                .results()
                .map(found -> found.group(1))
                .distinct()
                .toList()) {
            StoredValue original = value.inProject(project);
            String secret = original.name();
            if (!project.equals(compose.name())
                    && cloneFile.contains(secret + "@")
                    && cluster.withPrefix(secret).equals(secret)) {
                String version = cluster.stage(original, false).version();
                if (cloneFile.contains(secret + "@" + version)) {
                    value.storedAs(secret, version);
                    return true;
                }
            }
        }
        return false;
    }

    private void requireBorrowedVolumes() {
        for (BorrowedMounts borrowed : compose.project.borrowedMounts) {
            compose.images().stream()
                    .filter(image -> image.service().equals(borrowed.lender()))
                    .forEach(image -> borrowed.requireShared(Objects.requireNonNullElse(
                            cluster.seek(image.name(), false).volumes(), List.of())));
        }
    }

    private void requireVolumes() {
        Set<String> missing = new TreeSet<>(compose.externalVolumes());
        if (!missing.isEmpty()) {
            Stream.of(cluster.volumes()).forEach(volume -> missing.remove(volume.name()));
        }
        missing.stream().findFirst().ifPresent(volume -> {
            throw new ClusterException(
                    ErrorCode.NOT_FOUND,
                    "the external volume " + volume + " does not exist: create it with 'stardust volume create "
                            + volume + "'");
        });
    }

    /** The file may give a built image the name that the original of a clone uses. */
    private void keepBuildsPrivate() {
        String prefix = compose.name() + "-";
        Set<String> shared = compose.images().stream()
                .filter(image -> image.build() != null && image.reference() != null)
                .map(ServiceImage::name)
                .collect(Collectors.toSet());
        if (!shared.isEmpty() && cluster.isClone(compose.name())) {
            compose.images().stream()
                    .filter(image -> shared.contains(image.name()))
                    .forEach(image -> image.rename(prefix + image.name()));
        }
    }

    /** Returns whether the cluster has the image afterwards. */
    private boolean provideByBuild(ServiceImage image) throws IOException {
        image.rename(cluster.withPrefix(image.name()));
        boolean exists = cluster.seek(image.name(), false).image() != null;
        boolean refreshes =
                !image.isKept() && mode.includes(image.policy().equals("build") ? Mode.DEPLOY : Mode.REBUILD);
        if (fetched.contains(image.name()) || (exists && !refreshes)) {
            return true;
        }
        String subject = "the image " + image.name() + " for " + image.service();
        if (mode == Mode.CHECK) {
            cluster.report("a deploy will build " + subject);
            return false;
        }
        cluster.report("building " + subject);
        workstation.build(image, exists);
        fetched.add(image.name());
        return true;
    }

    /** Returns whether the cluster has the image afterwards. */
    private boolean provideByPull(ServiceImage image) {
        Sought sought = cluster.seek(image.reference(), false);
        if (isLoaded(sought) && !sought.image().equals(image.name())) {
            // The translation has given that name to another reference of the project.
            sought = cluster.seek(image.reference(), true);
        }
        boolean exists = chooseName(image, sought);
        boolean refreshes =
                !image.isKept() && mode.includes(Mode.DEPLOY) && image.policy().equals("always") && !isLoaded(sought);
        if (fetched.contains(image.name()) || (exists && !refreshes)) {
            return true;
        }
        if (image.policy().equals("never")) {
            throw new ClusterException(
                    ErrorCode.NOT_FOUND,
                    "the image " + image.reference() + " of " + image.service()
                            + " is not in the cluster, and its pull_policy is never: add it with 'stardust load'");
        }
        String subject = "the image " + sought.reference() + " for " + image.service();
        if (mode == Mode.CHECK) {
            cluster.report("a deploy will pull " + subject);
            return false;
        }
        cluster.report("pulling " + subject);
        pull(sought, image.name());
        fetched.add(image.name());
        return true;
    }

    /** Gives an image its name in the cluster, and returns whether the image exists. */
    private boolean chooseName(ServiceImage image, Sought sought) {
        if (sought.image() != null) {
            image.rename(sought.image());
            return true;
        }
        Sought named = cluster.seek(image.name(), false);
        // The name only resembles the reference, and another team chooses what it stands for.
        if (named.image() == null || named.foreign()) {
            image.rename(cluster.withPrefix(image.name()));
        }
        // An image of that name from another reference is a different image.
        return isLoaded(cluster.seek(image.name(), false));
    }

    /** A built or loaded image has no reference. */
    private static boolean isLoaded(Sought sought) {
        return sought.image() != null && sought.reference() == null;
    }

    private void pull(Sought sought, String name) {
        Registries.withPlainLoopback(sought.reference(), plainHttp -> {
            cluster.pull(sought, name, plainHttp);
            return null;
        });
    }
}
