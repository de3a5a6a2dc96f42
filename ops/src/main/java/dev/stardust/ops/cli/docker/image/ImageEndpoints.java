package dev.stardust.ops.cli.docker.image;

import static dev.stardust.ops.resource.Images.COMMIT;
import static dev.stardust.ops.resource.Images.INSPECT;

import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.text.Durations;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.Exchange;
import dev.stardust.ops.cli.docker.http.Filters;
import dev.stardust.ops.cli.docker.http.Json;
import dev.stardust.ops.cli.docker.state.Scope;
import dev.stardust.ops.resource.Images.Commit;
import dev.stardust.ops.resource.Images.Step;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** Serves the requests that list, describe, tag, commit and remove images. */
record ImageEndpoints(Scope scope, ImageCatalog catalog, Function<String, String> vmOf) {
    void list(Exchange exchange) throws IOException {
        Filters filters = exchange.filters("reference", "label", "label!", "dangling");
        List<String> patterns = new ArrayList<>(filters.get("reference"));
        exchange.queries("filter").stream().filter(old -> !old.isEmpty()).forEach(patterns::add); // Before API 1.41.
        Predicate<String> matches =
                reference -> patterns.stream().anyMatch(pattern -> ImageNames.matches(pattern, reference));
        exchange.json(catalog.list().all().stream()
                .filter(image -> filters.acceptsLabels(image.labels())
                        && filters.acceptsFlag("dangling", image.references().isEmpty()))
                .flatMap(image -> patterns.isEmpty() ? Stream.of(image) : image.only(matches).stream())
                .map(DockerImage::summary)
                .toList());
    }

    /** Layers are merged into one disk, so the newest step has the whole size. */
    void history(Exchange exchange) throws IOException {
        DockerImage image = catalog.require(exchange.name());
        List<Step> steps = scope.client().ask(INSPECT, null, image.name()).steps();
        ArrayNode history = Json.array();
        for (Step step : steps.isEmpty() ? List.of(new Step(image.created().toString(), null, null)) : steps) {
            history.insertObject(0)
                    .put("Id", "<missing>")
                    .put("Created", DockerImage.time(step.made()).getEpochSecond())
                    .put("CreatedBy", Objects.requireNonNullElse(step.by(), ""))
                    .put("Comment", Objects.requireNonNullElse(step.comment(), ""))
                    .put("Size", 0)
                    .putNull("Tags");
        }
        ((ObjectNode) history.get(0))
                .put("Id", image.id())
                .put("Size", image.sizeBytes())
                .set("Tags", image.summary().get("RepoTags"));
        exchange.json(history);
    }

    void tag(Exchange exchange) {
        String reference = ImageNames.newTag(exchange.query("repo"), exchange.query("tag"));
        catalog.tag(catalog.require(exchange.name()), List.of(reference));
        exchange.status(201);
    }

    void remove(Exchange exchange) throws IOException {
        exchange.json(catalog.remove(exchange.name(), exchange.flag("force")));
    }

    /** Reports no freed space, because the cluster frees chunks later, and only those that nothing else has. */
    void prune(Exchange exchange) throws IOException {
        Filters filters = exchange.filters("dangling", "label", "label!", "until");
        boolean alsoTagged = !filters.get("dangling").isEmpty() && filters.acceptsFlag("dangling", false);
        Instant until = filters.get("until").stream()
                .map(ImageEndpoints::until)
                .min(Comparator.naturalOrder())
                .orElse(Instant.MAX);
        List<Map<String, String>> report = catalog.prune(
                image -> (alsoTagged || image.references().isEmpty())
                        && filters.acceptsLabels(image.labels())
                        && image.created().isBefore(until),
                record -> true);
        exchange.json(Map.of("ImagesDeleted", report, "SpaceReclaimed", 0));
    }

    private static Instant until(String text) {
        if (text.matches("[0-9]{1,11}(\\.[0-9]+)?")) {
            return Instant.ofEpochSecond(Long.parseLong(text.split("\\.")[0]));
        }
        return Durations.seconds(text).stream()
                .mapToObj(seconds -> Instant.now().minusSeconds(seconds))
                .findFirst()
                .or(() -> Optional.of(DockerImage.time(text)).filter(time -> !time.equals(Instant.EPOCH)))
                .orElseThrow(() -> DockerException.invalid("invalid filter 'until=" + text
                        + "': use a duration like 24h, a Unix time or a time like 2026-01-31T12:00:00Z"));
    }

    void commit(Exchange exchange) throws IOException {
        if (exchange.queries("changes").stream().anyMatch(change -> !change.isEmpty())
                || !exchange.query("author").isEmpty()
                || !Json.items(exchange.body()).allMatch(Json::isUnset)) {
            throw DockerException.unsupported(
                    "--change, --author or a configuration in a commit", "build an image FROM the committed one");
        }
        List<String> tags = exchange.query("repo").isEmpty()
                ? List.of()
                : List.of(ImageNames.newTag(exchange.query("repo"), exchange.query("tag")));
        String vm = vmOf.apply(exchange.query("container"));
        String name = catalog.newName();
        String comment = exchange.query("comment");
        Jobs.result(scope.client(), COMMIT, new Commit(name, comment.isEmpty() ? null : comment, false), "", vm);
        exchange.json(
                201,
                Map.of(
                        "Id",
                        catalog.adopt(name, tags, ImageRecord.Origin.ADDED, null)
                                .id()));
    }
}
