package dev.stardust.chaos.everyday;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.MissingNode;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * A shell command and its expected result.
 *
 * @param out the complete standard output, or a regular expression between slashes
 * @param err text that standard error must contain, or empty
 */
public record Expected(String type, String out, String err, int code) {
    /** Reads the expectation from a row and its variants. Later ones take precedence. */
    static Expected of(JsonNode... layers) {
        return new Expected(
                field("type", layers).asText(),
                field("out", layers).asText(),
                field("err", layers).asText(),
                field("code", layers).asInt());
    }

    private static JsonNode field(String name, JsonNode[] layers) {
        JsonNode value = MissingNode.getInstance();
        for (JsonNode layer : layers) {
            value = layer.has(name) ? layer.path(name) : value;
        }
        return value;
    }

    /** Describes the mismatch, if the result is not the expected one. */
    public Optional<String> wrong(CommandResult answer) {
        boolean pattern = out.length() > 2 && out.startsWith("/") && out.endsWith("/");
        boolean right = answer.code() == code
                && answer.err().contains(err)
                && (pattern
                        ? Pattern.matches(out.substring(1, out.length() - 1), answer.out())
                        : answer.out().equals(out));
        return right ? Optional.empty() : Optional.of(type + ": got " + answer + "; expected " + this);
    }

    /** Whether both have the same exit code and output. */
    boolean sameAs(Expected other) {
        return code == other.code && out.equals(other.out);
    }

    @Override
    public String toString() {
        return "exit code " + code + ", stdout '" + out.strip() + "'"
                + (err.isEmpty() ? "" : ", stderr containing '" + err + "'");
    }
}
