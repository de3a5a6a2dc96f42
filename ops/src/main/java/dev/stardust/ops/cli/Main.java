package dev.stardust.ops.cli;

import dev.stardust.ops.cli.context.CallerInput;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.ShortForms;
import dev.stardust.ops.cli.root.RootCommand;
import java.util.Arrays;
import java.util.Set;

/**
 * Entry point of the {@code stardust} command line. It loads no Pekko classes, so that commands finish within 300 ms.
 */
public final class Main {

    /** Commands that can work on a local chunk store. */
    private static final Set<String> WITH_STORES = Set.of("image", "volume", "files");

    private Main() {}

    /** Runs one command and exits: 2 for a usage error, 3 not found, 4 conflict, 5 timeout, 6 refused. */
    public static void main(String[] decoded) {
        String[] typed = CallerInput.arguments(decoded);
        configureParser();
        int code = runTyped(typed);
        ResidentStarter.after(typed);
        System.exit(code);
    }

    public static void configureParser() {
        // Stop picocli from searching every jar for Groovy and from loading unused converters.
        System.setProperty("picocli.disable.closures", "true");
        System.setProperty("picocli.converters.excludes", "java.sql.*,java.time.*");
    }

    /** Runs this process's command line, including short forms such as {@code pull}, and returns the exit code. */
    public static int runTyped(String... typed) {
        String[] args = ShortForms.spelledOut(typed);
        WarmUp.begin(worksOnStore(args));
        return run(args);
    }

    /** Runs one command as it was typed, with the given directory, environment and streams; returns its exit code. */
    public static int runTyped(CliContext context, String... typed) {
        return context.run(() -> run(ShortForms.spelledOut(typed)));
    }

    public static boolean worksOnStore(String... args) {
        return args.length > 0
                && WITH_STORES.contains(args[0])
                && (CliContext.current().variable("STARDUST_STORE") != null
                        || Arrays.stream(args).anyMatch(arg -> arg.equals("--store") || arg.startsWith("--store=")));
    }

    /** Runs one command in this process and returns its exit code. */
    public static int run(String... args) {
        return RootCommand.run(args);
    }
}
