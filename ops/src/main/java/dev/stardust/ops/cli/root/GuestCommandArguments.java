package dev.stardust.ops.cli.root;

import dev.stardust.ops.cli.bundle.BundleDeclarations;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/**
 * Separates Stardust's arguments from those of the guest command in {@code run}, {@code exec} and {@code ssh}. The
 * guest command starts at the second positional argument, or at the first unknown option after the image or VM name.
 */
final class GuestCommandArguments {
    private static final Set<String> WITH_COMMANDS = Set.of("run", "exec", "ssh");
    private static final String END_OF_OPTIONS = "--";

    /** After the image, these options belong to the guest command, so that existing command lines keep their meaning. */
    private static final Set<String> ONLY_BEFORE_IMAGE = Set.of(
            "--persistent-memory",
            "--secure-boot",
            "--max-cpus",
            "--max-memory",
            "--sockets",
            "--runtime",
            "--idle-timeout",
            "--ttl",
            "--dedup",
            "--durability",
            "--restart-from",
            "-P",
            "--publish-all",
            "--network-alias",
            "--egress",
            BundleDeclarations.OPTION);

    private GuestCommandArguments() {}

    /** Inserts {@code --} before the guest command, so that picocli does not parse its options. */
    static String[] separated(CommandLine line, String... args) {
        if (args.length > 1 && args[0].equals("deployment") && args[1].equals("run")) {
            return afterService(
                    line.getSubcommands()
                            .get("deployment")
                            .getSubcommands()
                            .get("run")
                            .getCommandSpec(),
                    args);
        }
        if (args.length == 0 || !WITH_COMMANDS.contains(args[0])) {
            return args;
        }
        CommandSpec spec = line.getSubcommands().get(args[0]).getCommandSpec();
        int words = 0;
        for (int i = 1; i < args.length && !args[i].equals(END_OF_OPTIONS); i++) {
            boolean option = args[i].startsWith("-") && args[i].length() > 1;
            if (option && (words == 0 || isOurs(spec, args[i]))) {
                i += takesNext(spec, args[i]) ? 1 : 0;
            } else if (option || ++words == 2) {
                List<String> all = new ArrayList<>(Arrays.asList(args));
                all.add(i, END_OF_OPTIONS);
                return all.toArray(String[]::new);
            }
        }
        return args;
    }

    /** In {@code deployment run}, all that follows the service is the command. */
    private static String[] afterService(CommandSpec spec, String... args) {
        List<String> all = new ArrayList<>(Arrays.asList(args));
        for (int i = 2, words = 0; i < args.length - 1 && !args[i].equals(END_OF_OPTIONS); i++) {
            if (args[i].startsWith("-")) {
                i += takesNext(spec, args[i]) ? 1 : 0;
            } else if (++words == 2 && !args[i + 1].equals(END_OF_OPTIONS)) {
                all.add(i + 1, END_OF_OPTIONS);
                break;
            }
        }
        return all.toArray(String[]::new);
    }

    private static boolean isOurs(CommandSpec spec, String word) {
        String name = word.startsWith("--") ? word.split("=", 2)[0] : word.substring(0, 2);
        return spec.findOption(name) != null && !ONLY_BEFORE_IMAGE.contains(name);
    }

    /** Whether the option consumes the next argument as its value. */
    private static boolean takesNext(CommandSpec spec, String word) {
        OptionSpec whole = spec.findOption(word);
        if (whole != null) {
            return whole.arity().max() > 0;
        }
        if (word.startsWith("--")) {
            return false; // Either --name=value or an unknown option.
        }
        // -it is -i -t; -eA=b has its value.
        for (int i = 1; i < word.length(); i++) {
            OptionSpec one = spec.findOption("-" + word.charAt(i));
            if (one == null || one.arity().max() > 0) {
                return one != null && i == word.length() - 1;
            }
        }
        return false;
    }
}
