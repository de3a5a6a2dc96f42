package dev.stardust.ops.compose;

import dev.stardust.vm.spec.SpecException;
import dev.stardust.vm.spec.YamlNode.Position;
import java.util.List;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Replaces {@code $NAME} and the forms of {@code ${NAME}} in the values of a project. */
final class Interpolation {
    private static final Pattern NAME = Pattern.compile("[A-Za-z_][A-Za-z0-9_]*");
    private static final Pattern BRACED =
            Pattern.compile("(" + NAME.pattern() + ")(?:(:?)([-+?])(.*))?", Pattern.DOTALL);
    private static final int MAX_DEPTH = 20;

    /** The most characters that variables may add to a project. */
    private static final int MAX_EXPANSION = 8 << 20;

    private final Findings findings;
    private long expansion;
    private long substitutions;
    private boolean confidential;

    Interpolation(Findings findings) {
        this.findings = findings;
    }

    /** @param variables returns the value of a variable, or null */
    void apply(Value tree, UnaryOperator<String> variables) {
        tree.tree()
                .filter(value -> value.text != null && value.text.contains("$"))
                .forEach(value -> {
                    long before = substitutions;
                    String template = value.text;
                    value.text = expand(template, value.at, variables);
                    value.template = substitutions == before ? null : template;
                });
    }

    String expand(String text, Position at, UnaryOperator<String> variables) {
        return expand(text, at, variables, 0);
    }

    /** For a value that may be a password, of which no message may quote a part. */
    String expandConfidential(String text, Position at, UnaryOperator<String> variables) {
        confidential = true;
        try {
            return expand(text, at, variables);
        } finally {
            confidential = false;
        }
    }

    private String expand(String text, Position at, UnaryOperator<String> variables, int depth) {
        StringBuilder result = new StringBuilder();
        Matcher name = NAME.matcher(text);
        int i = 0;
        while (i < text.length()) {
            int end = i + 1;
            if (text.startsWith("$$", i)) {
                result.append('$');
                end++;
            } else if (text.startsWith("${", i)) {
                end = closingBrace(text, i, at) + 1;
                result.append(substitute(text.substring(i + 2, end - 1), at, variables, depth));
            } else if (text.charAt(i) == '$' && name.region(end, text.length()).lookingAt()) {
                end = name.end();
                result.append(substitute(name.group(), at, variables, depth));
            } else {
                result.append(text.charAt(i));
            }
            i = end;
        }
        return result.toString();
    }

    private static int closingBrace(String text, int from, Position at) {
        int open = 0;
        for (int i = from; i < text.length(); i++) {
            open += text.charAt(i) == '{' ? 1 : 0;
            if (text.charAt(i) == '}' && --open == 0) {
                return i;
            }
        }
        throw error(at, "${ has no closing brace. Write $$ for a literal $");
    }

    private String substitute(String expression, Position at, UnaryOperator<String> variables, int depth) {
        Matcher form = BRACED.matcher(expression);
        if (!form.matches() || depth > MAX_DEPTH) {
            throw error(
                    at,
                    "invalid interpolation: use ${NAME}, ${NAME:-default}, ${NAME:+other} or ${NAME:?error}, at most "
                            + MAX_DEPTH + " levels deep. Write $$ for a literal $");
        }
        substitutions++;
        String name = form.group(1);
        String value = variables.apply(name);
        String operator = form.group(3) == null ? "" : form.group(3);
        boolean set = value != null && !(value.isEmpty() && ":".equals(form.group(2)));
        if (operator.equals("+")) {
            return set ? expand(form.group(4), at, variables, depth + 1) : "";
        }
        if (set) {
            expansion += value.length();
            if (expansion > MAX_EXPANSION) {
                throw error(
                        at,
                        "the variables expand to more than " + (MAX_EXPANSION >> 20)
                                + " MiB: put large values in files");
            }
            return value;
        }
        if (operator.isEmpty()) {
            findings.warn(
                    at,
                    "",
                    confidential
                            ? "a variable in this value is not set, so it counts as empty. If the $ belongs to the value, put the value in single quotes"
                            : "the variable " + name + " is not set, so it counts as empty");
            return "";
        }
        String word = expand(form.group(4), at, variables, depth + 1);
        if (operator.equals("?")) {
            throw error(
                    at,
                    "the required variable " + name + " has no value" + (word.isEmpty() ? "" : " (" + word + ")")
                            + ": set it in the environment or in .env");
        }
        return word;
    }

    private static SpecException error(Position at, String message) {
        return new SpecException(List.of(at.error("", message)));
    }
}
