package dev.stardust.ops.workload.image;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.format.ImageMetadata;
import dev.stardust.ops.api.input.Names;
import dev.stardust.vm.spec.Signals;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.state.ImageBoot;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.ImageOrigin;
import dev.stardust.vm.state.Json;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** Converts between an image of the cluster and the configuration of a container image (image-spec 1.1, config.md). */
final class OciConfig {
    /** Leaves space for the other fields in a value of the cluster state, and in a published manifest. */
    private static final int MAX_BYTES = 60 << 10;

    private static final int MAX_DROPPED_FIELDS = 3;
    private static final String STOP_SIGNAL = "StopSignal";

    private OciConfig() {}

    /** Returns the configuration without its platform and layers. */
    static ObjectNode of(ImageEntry image) {
        ImageOrigin origin = image.origin();
        ObjectNode all = ImageMetadata.of(origin == null ? null : origin.metadata());
        if (origin != null) {
            origin.steps().forEach(step -> all.withArrayProperty("history").add(step.toHistory()));
        }
        ObjectNode run = all.withObjectProperty("config");
        Workload workload = Objects.requireNonNullElse(image.boot().workload(), Workload.OF_IMAGE);
        List<String> command = workload.command();
        int entrypoint = workload.entrypoint() == null ? 0 : Math.min(workload.entrypoint(), command.size());
        put(run, "Entrypoint", command.subList(0, entrypoint));
        put(run, "Cmd", command.subList(entrypoint, command.size()));
        workload.variables()
                .forEach((key, value) -> run.withArrayProperty("Env").add(key + "=" + value));
        if (workload.folder() != null) {
            run.put("WorkingDir", workload.folder());
        }
        if (workload.user() != null) {
            run.put("User", workload.user());
        }
        Integer signal = workload.guest().stopSignal();
        Integer stated = Signals.number(run.path(STOP_SIGNAL).asText()).orElse(null);
        if (signal != null && !signal.equals(stated)) {
            run.put(STOP_SIGNAL, signal.toString());
        }
        return all;
    }

    private static void put(ObjectNode run, String field, List<String> words) {
        words.forEach(word -> run.withArrayProperty(field).add(word));
    }

    /**
     * Returns the origin with as much metadata as fits in the cluster state. The image runs without metadata, so the
     * largest fields of {@code config} are dropped, and all metadata if that is not enough.
     *
     * @param notes receives a warning about what was dropped
     */
    static ImageOrigin fitting(ImageOrigin origin, ImageBoot boot, List<String> notes) {
        if (origin.metadata() == null) {
            return origin;
        }
        int free = MAX_BYTES - ImageMetadata.sizeBytes(Json.tree(new Object[] {boot, origin.steps()}));
        ObjectNode kept = ImageMetadata.of(origin.metadata());
        ObjectNode run = kept.withObjectProperty("config");
        List<String> largest = run.propertyStream()
                .sorted(Comparator.comparingInt(field -> -ImageMetadata.sizeBytes(field.getValue())))
                .limit(MAX_DROPPED_FIELDS)
                .map(Map.Entry::getKey)
                .toList();
        List<String> dropped = new ArrayList<>();
        while (ImageMetadata.sizeBytes(kept) > free && dropped.size() < largest.size()) {
            String field = largest.get(dropped.size());
            run.remove(field);
            dropped.add(field);
        }
        boolean fits = ImageMetadata.sizeBytes(kept) <= free;
        if (!fits || !dropped.isEmpty()) {
            notes.add("warning: the image's configuration exceeds " + (MAX_BYTES >> 10)
                    + " KiB, so 'image save' and 'image push' will omit "
                    + (fits ? Names.printable(String.join(", ", dropped)) : "its labels and other metadata"));
        }
        return new ImageOrigin(
                origin.source(),
                origin.made(),
                origin.steps(),
                origin.digest(),
                origin.signer(),
                fits ? kept : null,
                origin.altered());
    }
}
