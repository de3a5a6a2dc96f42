package dev.stardust.ops.compose;

import dev.stardust.vm.spec.YamlNode.Position;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses a {@code .env} file or an {@code env_file} as Compose does. Errors never quote a value. */
final class EnvFile {
    private static final Pattern BLANK = Pattern.compile("[\\s\\h]++|#[^\\n]*+");
    private static final Pattern KEY =
            Pattern.compile("(?:export\\h+)?([\\p{L}\\p{N}_.\\[\\]-]++)\\h*+(?:([=:])\\h*+|(?=\\n))");
    private static final Pattern HIDDEN_KEY = Pattern.compile("\\r\\h*+(?:export\\h+)?[\\p{L}\\p{N}_.-]++\\h*+=");
    private static final Pattern ESCAPE = Pattern.compile("\\\\(0[0-3][0-7]{2}|[abfnrtv$\"\\\\])");

    private final String file;
    private final String text;
    private int position;
    private int line = 1;

    private EnvFile(String file, String text) {
        this.file = file;
        // A lone CR ends a line only in a file that has no other line ends. Elsewhere it is part of a value.
        String lines = text.replace("\r\n", "\n");
        this.text = (lines.stripTrailing().contains("\n") ? lines : lines.replace('\r', '\n')) + "\n";
    }

    /**
     * Adds the file's variables to {@code into}.
     *
     * @param outer returns the value of a variable outside the file, or null. Such a value takes precedence in the file's own references
     */
    static void read(
            String file,
            String text,
            Interpolation interpolation,
            UnaryOperator<String> outer,
            Map<String, Value> into) {
        new EnvFile(file, text).read(interpolation, outer, into);
    }

    /** Adds the variables of a file with {@code format: raw}, whose values have no quotes, comments or references. */
    static void readRaw(String file, String text, UnaryOperator<String> outer, Map<String, Value> into) {
        List<String> lines = text.lines().map(String::stripLeading).toList();
        for (int i = 0; i < lines.size(); i++) {
            if (lines.get(i).isEmpty() || lines.get(i).startsWith("#")) {
                continue;
            }
            String[] parts = lines.get(i).split("=", 2);
            Value variable =
                    Value.text(new Position(file, i + 1, 1), parts.length > 1 ? parts[1] : outer.apply(parts[0]));
            if (!parts[0].matches("\\S+")) {
                throw variable.error("expected NAME=VALUE, with a name that has no spaces");
            }
            variable.template = "";
            if (!variable.isNull()) {
                into.put(parts[0], variable);
            }
        }
    }

    private void read(Interpolation interpolation, UnaryOperator<String> outer, Map<String, Value> into) {
        UnaryOperator<String> variables = name -> Optional.ofNullable(outer.apply(name))
                .orElseGet(() -> into.containsKey(name) ? into.get(name).text : null);
        Matcher blank = BLANK.matcher(text);
        Matcher key = KEY.matcher(text);
        while (position < text.length()) {
            Position at = new Position(file, line, 1);
            if (blank.region(position, text.length()).lookingAt()) {
                requireOneLine(at, blank.group());
                advance(blank.end());
            } else if (key.region(position, text.length()).lookingAt()) {
                advance(key.end());
                String value = key.group(2) == null
                        ? outer.apply(key.group(1))
                        : value(at, template -> interpolation.expandConfidential(template, at, variables));
                if (value != null) {
                    Value variable = Value.text(at, value);
                    variable.template = "";
                    into.put(key.group(1), variable);
                }
            } else {
                throw Value.text(at, "")
                        .error(
                                "expected NAME=VALUE, with a name of letters, digits, '_', '.' and '-'. Quote a value that has several lines");
            }
        }
    }

    private String value(Position at, UnaryOperator<String> expand) {
        char quote = text.charAt(position);
        if (quote != '"' && quote != '\'') {
            String rest = text.substring(position, text.indexOf('\n', position));
            requireOneLine(at, rest);
            advance(position + rest.length());
            return expand.apply(rest.split(" #", 2)[0].stripTrailing());
        }
        StringBuilder quoted = new StringBuilder();
        int i = position + 1;
        while (i < text.length() - 1 && text.charAt(i) != quote) {
            boolean escape = text.charAt(i) == '\\';
            quoted.append(text, escape && text.charAt(i + 1) == quote ? i + 1 : i, i + (escape ? 2 : 1));
            i += escape ? 2 : 1;
        }
        if (i >= text.length() - 1) {
            throw Value.text(at, "").error("the value has no closing quote");
        }
        advance(i + 1);
        return quote == '\''
                ? quoted.toString()
                : expand.apply(ESCAPE.matcher(quoted)
                        .replaceAll(escape -> Matcher.quoteReplacement(unescaped(escape.group(1)))));
    }

    /** Appending to a file with CR line ends would otherwise turn its variables into one comment or value. */
    private static void requireOneLine(Position at, String line) {
        if (HIDDEN_KEY.matcher(line).find()) {
            throw Value.text(at, "")
                    .error(
                            "the file mixes CR and LF line ends, which hides the variables after this line's first CR. Replace each CR with LF, or quote a value that contains a CR");
        }
    }

    private static String unescaped(String code) {
        if (code.length() > 1) {
            return Character.toString(Integer.parseInt(code, 8));
        }
        int index = "abfnrtv".indexOf(code);
        return index >= 0 ? "\007\b\f\n\r\t\013".substring(index, index + 1) : code.equals("$") ? "$$" : code;
    }

    private void advance(int to) {
        for (; position < to; position++) {
            line += text.charAt(position) == '\n' ? 1 : 0;
        }
    }
}
