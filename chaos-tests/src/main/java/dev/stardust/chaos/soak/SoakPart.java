package dev.stardust.chaos.soak;

import java.util.List;

/**
 * One named part of {@code soak all}.
 *
 * @param arguments the arguments of the {@code stardust} command that runs the part
 */
record SoakPart(String name, List<String> arguments) {
    static SoakPart of(String name, String arguments) {
        return new SoakPart(name, List.of(arguments.split(" ")));
    }
}
