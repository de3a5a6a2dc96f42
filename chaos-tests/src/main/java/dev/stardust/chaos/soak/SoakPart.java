package dev.stardust.chaos.soak;

import java.util.List;

/**
 * One named part of {@code soak all}.
 *
 * @param arguments the arguments of the {@code stardust} command that runs the part
 * @param pages the paths, or prefixes of paths, of the manual's files that the soak command reads
 * @param clonesHead whether the part tests a clone, which lacks the uncommitted changes
 */
record SoakPart(String name, List<String> arguments, List<String> pages, boolean clonesHead) {
    static SoakPart of(String name, String arguments) {
        return new SoakPart(name, List.of(arguments.split(" ")), List.of(), false);
    }

    SoakPart reading(String... paths) {
        return new SoakPart(name, arguments, List.of(paths), clonesHead);
    }

    SoakPart cloningHead() {
        return new SoakPart(name, arguments, pages, true);
    }
}
