package dev.stardust.chunk.format;

import com.fasterxml.jackson.databind.JsonNode;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;

/**
 * A container image's run configuration and build history (image-spec 1.1, {@code config.md}; Docker's format is the
 * same here).
 *
 * @param command the entry point and its arguments; empty if the image has none
 * @param entrypoint the number of leading elements of {@code command} that are the entry point
 * @param variables the environment variables
 * @param folder the working directory, or null
 * @param user the user's name or id, optionally with :GROUP; null for root
 * @param stopSignal the signal that stops the container, or null
 * @param steps the build history, oldest first; may be empty
 * @param metadata the other fields, as {@link ImageMetadata} selects them; null if they were not read
 */
public record ContainerConfig(
        List<String> command,
        int entrypoint,
        Map<String, String> variables,
        String folder,
        String user,
        String stopSignal,
        List<BuildStep> steps,
        JsonNode metadata) {
    private static final int MAX_TEXTS = 256;
    private static final int MAX_TEXT = 4096;

    /** The limit for all texts together as JSON, because they are stored in one value of the cluster state. */
    private static final int MAX_ALL_BYTES = 48 << 10;

    private static final Pattern TEXT = Pattern.compile("[^\\x00]{0," + MAX_TEXT + "}");
    private static final Pattern VARIABLE = Pattern.compile("[^=\\p{Cntrl} ]{1,128}");
    private static final Pattern DIRECTORY = Pattern.compile("/[^\\p{Cntrl}]{0,4000}");
    private static final Pattern SIGNAL = Pattern.compile("[A-Za-z0-9+-]{1,12}");
    private static final Pattern USER = Pattern.compile("[A-Za-z0-9_.:-]{1,100}");

    public ContainerConfig {
        command = List.copyOf(command);
        variables = Collections.unmodifiableMap(new LinkedHashMap<>(variables));
        steps = List.copyOf(steps);
    }

    /** Creates a configuration without build history. */
    ContainerConfig(
            List<String> command,
            int entrypoint,
            Map<String, String> variables,
            String folder,
            String user,
            String stopSignal) {
        this(command, entrypoint, variables, folder, user, stopSignal, List.of(), null);
    }

    /** Returns a copy with the build history and the metadata of an image's whole configuration. */
    ContainerConfig describedBy(JsonNode configuration) {
        return new ContainerConfig(
                command,
                entrypoint,
                variables,
                folder,
                user,
                stopSignal,
                BuildStep.of(configuration),
                ImageMetadata.of(configuration));
    }

    /**
     * Parses the {@code config} object of an image's configuration.
     *
     * @param image the image's name, for errors
     * @throws BadArchiveException if it violates the specification or is too large
     */
    static ContainerConfig of(String image, JsonNode config) throws BadArchiveException {
        Reader in = new Reader(image, config);
        List<String> command = new ArrayList<>(in.texts("Entrypoint"));
        int entrypoint = command.size();
        command.addAll(in.texts("Cmd"));
        Map<String, String> variables = new LinkedHashMap<>();
        for (String text : in.texts("Env")) {
            String[] parts = text.split("=", 2);
            in.check(VARIABLE.matcher(parts[0]).matches(), "Env", text);
            variables.put(parts[0], parts.length == 1 ? "" : parts[1]);
        }
        return new ContainerConfig(
                command,
                entrypoint,
                variables,
                in.text("WorkingDir", DIRECTORY),
                in.text("User", USER),
                in.text("StopSignal", SIGNAL));
    }

    /** Reads fields, all of which may be missing or null. */
    private static final class Reader {
        private final String image;
        private final JsonNode config;
        private int allBytes;

        Reader(String image, JsonNode config) {
            this.image = image;
            this.config = config;
        }

        List<String> texts(String field) throws BadArchiveException {
            JsonNode list = config.path(field);
            if (list.isMissingNode() || list.isNull()) {
                return List.of();
            }
            check(list.isArray() && list.size() <= MAX_TEXTS, field, list.toString());
            List<String> texts = new ArrayList<>();
            for (JsonNode text : list) {
                texts.add(checked(field, text, TEXT));
            }
            return texts;
        }

        String text(String field, Pattern form) throws BadArchiveException {
            JsonNode text = config.path(field);
            boolean absent = text.isMissingNode()
                    || text.isNull()
                    || (text.isTextual() && text.asText().isEmpty());
            return absent ? null : checked(field, text, form);
        }

        private String checked(String field, JsonNode text, Pattern form) throws BadArchiveException {
            check(text.isTextual() && form.matcher(text.asText()).matches(), field, text.toString());
            allBytes += text.toString().getBytes(StandardCharsets.UTF_8).length;
            check(
                    allBytes <= MAX_ALL_BYTES,
                    field,
                    "the configuration exceeds the limit of " + MAX_ALL_BYTES + " bytes");
            return text.asText();
        }

        void check(boolean ok, String field, String found) throws BadArchiveException {
            if (!ok) {
                String shown = found.replaceAll("\\p{Cntrl}", "?");
                throw new BadArchiveException(image + " has an invalid " + field + " in its configuration: "
                        + shown.substring(0, Math.min(shown.length(), 100)));
            }
        }
    }
}
