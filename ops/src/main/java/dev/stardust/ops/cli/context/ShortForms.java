package dev.stardust.ops.cli.context;

import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * Expands Docker's one-word image commands, such as {@code pull} and {@code rmi}, to {@code image} subcommands.
 */
public final class ShortForms {
    private static final Map<String, String> ALL = Map.of(
            "images", "ls",
            "pull", "pull",
            "push", "push",
            "rmi", "rm",
            "tag", "tag",
            "history", "history",
            "load", "load",
            "save", "save");

    private ShortForms() {}

    public static List<String> names() {
        return ALL.keySet().stream().sorted().toList();
    }

    /** Returns the arguments with a leading short form expanded. */
    public static String[] spelledOut(String... args) {
        if (args.length == 0 || !ALL.containsKey(args[0])) {
            return args;
        }
        return Stream.concat(Stream.of("image", ALL.get(args[0])), Arrays.stream(args, 1, args.length))
                .toArray(String[]::new);
    }
}
