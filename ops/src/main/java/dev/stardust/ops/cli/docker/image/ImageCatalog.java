package dev.stardust.ops.cli.docker.image;

import static dev.stardust.ops.resource.Images.LIST;
import static dev.stardust.ops.resource.Images.REMOVE;
import static dev.stardust.ops.resource.Images.TAG;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.state.Events;
import dev.stardust.ops.cli.docker.state.Records;
import dev.stardust.ops.cli.docker.state.Scope;
import dev.stardust.ops.cli.image.ImagePull;
import dev.stardust.ops.resource.Images.Sought;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.tools.build.ImageRegistries;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** Adds, tags and removes the gateway's images in the cluster. It removes only names that it has created. Thread-safe. */
final class ImageCatalog {
    private static final int HASH_DIGITS = 8;

    private final Scope scope;
    private final Events events;
    private final Predicate<String> isUsed;
    private final ImageFiles files;
    private final Records<ImageRecord> records;

    /** @param isUsed whether any container, running or not, has the image with an id */
    ImageCatalog(Scope scope, Events events, Predicate<String> isUsed, ImageFiles files) throws IOException {
        this.scope = scope;
        this.events = events;
        this.isUsed = isUsed;
        this.files = files;
        records = scope.records("images", ImageRecord.class);
    }

    /** Waits for a change in progress, during which the records and the cluster differ. */
    synchronized ImageList list() {
        return new ImageList(scope.client().tree(LIST, null, "oci=true"), records.values());
    }

    Optional<DockerImage> find(String name) {
        ImageList list = list();
        // The node may have a default registry other than Docker Hub.
        return list.find(name)
                .or(() -> ImageRegistries.hasRegistry(name) || name.startsWith("sha256:")
                        ? Optional.empty()
                        : list.find(ImagePull.seek(scope.client(), name, true).reference()));
    }

    DockerImage require(String name) {
        return find(name)
                .orElseThrow(() -> DockerException.notFound("No such image: "
                        + (name.startsWith("sha256:") ? name : ImageNames.familiar(ImageNames.full(name)))));
    }

    /** Returns an unused name for an image of the cluster. */
    String newName() {
        return scope.name("image-", Scope.newId());
    }

    /** Returns the name for the pulls of a reference. The gateways of a prefix share it, so that each need not download. */
    String nameForPull(Sought image) {
        int free = scope.name("", image.name() + Scope.newId()).length()
                - scope.name("").length()
                - HASH_DIGITS
                - 1;
        String readable = free < 1
                ? ""
                : image.name().substring(0, Math.min(free, image.name().length())) + "-";
        return scope.name(readable, Sha256.of(image.reference()));
    }

    /** Records an image that the gateway has just put in the cluster, and moves these references to it. */
    synchronized DockerImage adopt(String name, List<String> references, ImageRecord.Origin origin, String source) {
        String id = list().idOf(name)
                .orElseThrow(() -> DockerException.conflict(
                        "the new image " + name + " was removed from the cluster, or cannot be started: try again"));
        // A concurrent pull of this gateway may have created the name.
        boolean own = origin == ImageRecord.Origin.BORROWED
                && records.find(name)
                        .filter(record -> record.owned() && record.id().equals(id))
                        .isPresent();
        assign(new ImageRecord(name, id, List.of(), own ? ImageRecord.Origin.PULLED : origin, source), references);
        return require(id);
    }

    /** Gives these references to an earlier build with the same result, if there is one. */
    synchronized Optional<DockerImage> reuse(String source, List<String> references) {
        return list().records()
                .filter(record -> source.equals(record.source()))
                .findFirst()
                .map(record -> {
                    assign(record, references);
                    return require(record.id());
                });
    }

    /** Tags an image. The tag gets a name in the cluster that no pull and no other user changes, which is returned. */
    synchronized String tag(DockerImage image, List<String> references) {
        Optional<ImageRecord> own =
                list().owned(image.id()).stream().filter(ImageRecord::takesTags).findFirst();
        if (own.isPresent()) {
            assign(own.get(), references);
            return own.get().name();
        }
        String name = newName();
        scope.client().ask(TAG, new Named(name), image.name());
        adopt(name, references, ImageRecord.Origin.ADDED, null);
        return name;
    }

    /** Keeps the image with this name in the cluster for its containers, because a pull is about to replace it. */
    synchronized void keepIfUsed(String name) {
        ImageList list = list();
        list.idOf(name).filter(isUsed).flatMap(list::find).ifPresent(image -> tag(image, List.of()));
    }

    private void assign(ImageRecord target, List<String> references) {
        records.values().forEach(record -> untag(record, references));
        records.put(
                target.name(),
                target.with(Stream.concat(target.references().stream(), references.stream())
                        .distinct()
                        .toList()));
        references.forEach(reference -> publish("tag", target.id(), ImageNames.familiar(reference)));
    }

    private void untag(ImageRecord record, List<String> references) {
        if (!Collections.disjoint(record.references(), references)) {
            records.put(
                    record.name(),
                    record.with(record.references().stream()
                            .filter(other -> !references.contains(other))
                            .toList()));
        }
    }

    void publish(String action, String id, String name) {
        events.publish("image", action, id, Map.of("name", name));
    }

    /** Removes a tag, or an image by its id, as {@code docker rmi} does. Returns Docker's report. */
    synchronized List<Map<String, String>> remove(String name, boolean force) throws IOException {
        DockerImage image = require(name);
        List<ImageRecord> owned = list().owned(image.id());
        List<String> own = referencesOf(owned);
        String reference = name.startsWith("sha256:") ? name : ImageNames.full(name);
        boolean byReference = image.references().contains(reference);
        if (byReference ? !own.contains(reference) : owned.isEmpty()) {
            throw DockerException.conflict(
                    "conflict: unable to remove " + name
                            + ": it was not put in the cluster through this gateway, and others may use it. To remove it, see 'stardust image ls' and 'stardust image rm'");
        }
        if (!byReference
                && !force
                && own.stream().map(ImageNames::repository).distinct().count() > 1) {
            throw DockerException.conflict("conflict: unable to delete " + image.shortId()
                    + " (must be forced) - image is referenced in multiple repositories");
        }
        List<String> removed = byReference ? List.of(reference) : own;
        boolean last = removed.size() == own.size();
        boolean needed = last && !image.shared() && isUsed.test(image.id());
        if (needed && (!force || removed.isEmpty())) {
            throw DockerException.conflict("conflict: unable to remove " + name
                    + " - image is being used by a container: remove the container first");
        }
        return drop(image, owned, removed, last && !needed);
    }

    /** Removes the gateway's images that match and that no container has. Returns Docker's report. */
    synchronized List<Map<String, String>> prune(Predicate<DockerImage> matches, Predicate<ImageRecord> isRemovable)
            throws IOException {
        ImageList list = list();
        List<Map<String, String>> report = new ArrayList<>();
        for (DockerImage image : list.all()) {
            List<ImageRecord> owned = list.owned(image.id());
            if (owned.stream().anyMatch(isRemovable) && matches.test(image) && !isUsed.test(image.id())) {
                report.addAll(drop(image, owned, referencesOf(owned), true));
            }
        }
        return report;
    }

    private static List<String> referencesOf(List<ImageRecord> owned) {
        return owned.stream().flatMap(record -> record.references().stream()).toList();
    }

    private List<Map<String, String>> drop(
            DockerImage image, List<ImageRecord> owned, List<String> references, boolean deletes) throws IOException {
        for (ImageRecord record : owned) {
            if (deletes) {
                scope.remove(REMOVE, "", record.name());
                files.remove(record);
                records.remove(record.name());
            } else {
                untag(record, references);
            }
        }
        List<Map<String, String>> report = new ArrayList<>();
        for (String reference : references) {
            report.add(Map.of("Untagged", ImageNames.familiar(reference)));
            publish("untag", image.id(), ImageNames.familiar(reference));
        }
        if (deletes && !image.shared()) {
            report.add(Map.of("Deleted", image.id()));
            publish("delete", image.id(), image.id());
        }
        return report;
    }
}
