package dev.stardust.vm.spec;

import java.util.List;

/** A parsed YAML or JSON value with its position in the file, for error messages. Lines and columns start at 1. */
sealed interface Node {
    Position at();

    /** A position in the file. */
    record Position(int line, int column) {}

    /** A map in file order. It may contain duplicate keys. */
    record MapNode(Position at, List<Entry> entries) implements Node {}

    /** A key and its value. */
    record Entry(String key, Position at, Node value) {}

    record ListNode(Position at, List<Node> items) implements Node {}

    /** A string, number, boolean or null, with its original spelling. */
    record Scalar(Position at, Kind kind, String text) implements Node {}

    enum Kind {
        TEXT,
        WHOLE_NUMBER,
        NUMBER,
        BOOLEAN,
        NULL
    }
}
