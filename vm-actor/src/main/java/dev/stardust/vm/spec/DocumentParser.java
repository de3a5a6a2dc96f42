package dev.stardust.vm.spec;

import com.fasterxml.jackson.core.JsonFactory;
import com.fasterxml.jackson.core.JsonLocation;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.JsonToken;
import com.fasterxml.jackson.core.StreamReadConstraints;
import dev.stardust.vm.spec.YamlNode.Entry;
import dev.stardust.vm.spec.YamlNode.Kind;
import dev.stardust.vm.spec.YamlNode.ListNode;
import dev.stardust.vm.spec.YamlNode.MapNode;
import dev.stardust.vm.spec.YamlNode.Position;
import dev.stardust.vm.spec.YamlNode.Scalar;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/**
 * Parses YAML, or JSON if the file name ends in {@code .json}, into a {@link YamlNode} tree. It accepts a single document.
 */
public final class DocumentParser {
    static final int MAX_CHARACTERS = 1 << 20;
    static final int MAX_DEPTH = 20;
    private static final StreamReadConstraints LIMITS =
            StreamReadConstraints.builder().maxNestingDepth(MAX_DEPTH).build();
    private static final JsonFactory JSON =
            JsonFactory.builder().streamReadConstraints(LIMITS).build();

    private final String file;
    private final JsonParser parser;

    private DocumentParser(String file, JsonParser parser) {
        this.file = file;
        this.parser = parser;
    }

    /** Throws only {@link SpecException}. */
    public static YamlNode parse(String file, String text) {
        return parse(file, text, false);
    }

    /** Parses a Compose file, which may have tags, and in which a missing value is null. */
    public static YamlNode parseCompose(String file, String text) {
        return parse(file, text, true);
    }

    private static YamlNode parse(String file, String text, boolean compose) {
        if (text.length() > MAX_CHARACTERS) {
            throw error(file, null, "the file is too long: the limit is " + MAX_CHARACTERS + " characters");
        }
        if (!file.endsWith(".json")) {
            return YamlTree.parse(file, text, compose);
        }
        try (JsonParser parser = JSON.createParser(text)) {
            return new DocumentParser(file, parser).document();
        } catch (JsonProcessingException e) {
            throw error(file, position(file, e.getLocation()), reason(e.getOriginalMessage()));
        } catch (IOException e) {
            throw error(file, null, reason(e.getMessage()));
        }
    }

    private YamlNode document() throws IOException {
        if (parser.nextToken() == null) {
            throw error(file, null, "the document is empty");
        }
        YamlNode node = value();
        if (parser.nextToken() != null) {
            throw error(file, here(), "found a second document, but a deployment file can contain only one");
        }
        return node;
    }

    /** The value that starts at the current token. */
    private YamlNode value() throws IOException {
        Position at = here();
        return switch (parser.currentToken()) {
            case START_OBJECT -> map(at);
            case START_ARRAY -> list(at);
            case VALUE_STRING -> new Scalar(at, Kind.TEXT, parser.getText());
            case VALUE_NUMBER_INT -> new Scalar(at, Kind.WHOLE_NUMBER, parser.getText());
            case VALUE_NUMBER_FLOAT -> new Scalar(at, Kind.NUMBER, parser.getText());
            case VALUE_TRUE, VALUE_FALSE -> new Scalar(at, Kind.BOOLEAN, parser.getText());
            case VALUE_NULL -> new Scalar(at, Kind.NULL, "null");
            default -> throw error(file, at, "unexpected token");
        };
    }

    private YamlNode map(Position at) throws IOException {
        List<Entry> entries = new ArrayList<>();
        while (next() != JsonToken.END_OBJECT) {
            Position keyAt = here();
            String key = parser.currentName();
            next();
            entries.add(new Entry(key, keyAt, value()));
        }
        return new MapNode(at, entries);
    }

    private YamlNode list(Position at) throws IOException {
        List<YamlNode> items = new ArrayList<>();
        while (next() != JsonToken.END_ARRAY) {
            items.add(value());
        }
        return new ListNode(at, items);
    }

    private JsonToken next() throws IOException {
        JsonToken token = parser.nextToken();
        if (token == null) {
            throw error(file, here(), "unexpected end of file");
        }
        return token;
    }

    private Position here() {
        return position(file, parser.currentTokenLocation());
    }

    private static Position position(String file, JsonLocation location) {
        return location == null || location.getLineNr() < 1
                ? null
                : new Position(file, location.getLineNr(), Math.max(1, location.getColumnNr()));
    }

    private static SpecException error(String file, Position at, String message) {
        return new SpecException(
                List.of(new SpecError(file, at == null ? 0 : at.line(), at == null ? 0 : at.column(), "", message)));
    }

    /** Shortens a parser error to its first line and the first line that says what was found or expected. */
    private static String reason(String message) {
        List<String> lines = String.valueOf(message).lines().map(String::strip).toList();
        String first = lines.isEmpty() ? "cannot parse the file" : lines.get(0);
        return lines.stream()
                .skip(1)
                .filter(line -> line.startsWith("found ") || line.startsWith("expected "))
                .findFirst()
                .map(found -> first + ": " + found)
                .orElse(first);
    }
}
