package dev.stardust.ops.compose;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;

/** Splits a command that is written as one string into its arguments. It knows quotes and backslashes, but expands nothing. */
final class ShellWords {
    private ShellWords() {}

    /** A word counts as coming from a variable unless the file has it literally. */
    static Value split(Value command) {
        List<String> words = split(command.string());
        if (words == null) {
            throw command.error("the command has an unclosed quote, or ends with a backslash");
        }
        Set<String> literal = new HashSet<>(Objects.requireNonNullElse(
                command.template == null ? words : split(command.template.replace("$$", "$")), List.of()));
        return command.newList(words.stream()
                .map(word -> literal.contains(word) ? command.newScalar(word) : command.newPart(word))
                .toList());
    }

    /** Returns null if the text is incomplete. */
    private static List<String> split(String text) {
        List<String> words = new ArrayList<>();
        StringBuilder word = new StringBuilder();
        boolean inWord = false;
        boolean escaped = false;
        char quote = 0;
        for (int i = 0; i < text.length(); i++) {
            char c = text.charAt(i);
            if (escaped) {
                word.append(c);
                escaped = false;
            } else if (c == '\\' && quote != '\'') {
                escaped = true;
            } else if (quote == 0 ? c == '"' || c == '\'' : c == quote) {
                quote = quote == 0 ? c : 0;
            } else if (quote == 0 && " \t\r\n".indexOf(c) >= 0) {
                if (inWord) {
                    words.add(word.toString());
                }
                word.setLength(0);
                inWord = false;
                continue;
            } else {
                word.append(c);
            }
            inWord = true;
        }
        if (inWord) {
            words.add(word.toString());
        }
        return escaped || quote != 0 ? null : words;
    }
}
