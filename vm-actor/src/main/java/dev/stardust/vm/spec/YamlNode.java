package dev.stardust.vm.spec;

import java.util.List;

/** A parsed YAML or JSON value with its position in the file, for error messages. */
public sealed interface YamlNode {
    Position at();

    /** A position in a file. Lines and columns start at 1, and are 0 if unknown. */
    record Position(String file, int line, int column) {
        public SpecError error(String path, String message) {
            return new SpecError(file, line, column, path, message);
        }
    }

    /** A map in file order. It may contain duplicate keys. */
    record MapNode(Position at, List<Entry> entries) implements YamlNode {}

    /** A key and its value. */
    record Entry(String key, Position at, YamlNode value) {}

    record ListNode(Position at, List<YamlNode> items) implements YamlNode {}

    /** A string, number, boolean or null, with its original spelling. */
    record Scalar(Position at, Kind kind, String text) implements YamlNode {}

    /** A value with a YAML tag such as {@code !reset}. Only a Compose file has these. */
    record Tagged(Position at, String tag, YamlNode value) implements YamlNode {}

    enum Kind {
        TEXT,
        WHOLE_NUMBER,
        NUMBER,
        BOOLEAN,
        NULL
    }
}
