package dev.stardust.ops.cli.bundle;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.resource.Bundles;
import dev.stardust.ops.setup.ShellText;
import dev.stardust.vm.snapshot.bundle.BundleFile;
import dev.stardust.vm.snapshot.bundle.PackedVm;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.spec.network.PublishedPort;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Combines the ports and host directories that a bundle declares with the user's options. The result is ordinary
 * {@code -p} and {@code -v} values, so nodes of any version check it like those. Host paths come only from the user.
 */
public final class BundleDeclarations {
    public static final String OPTION = "--apply-declared";

    private final Bundles.Declared declared;
    private final List<PublishedPort> givenPorts;
    private final List<Map<String, Object>> givenMounts;

    /** @param givenMounts the parsed values of {@code -v} */
    public BundleDeclarations(
            Bundles.Declared declared, List<PublishedPort> givenPorts, List<Map<String, Object>> givenMounts) {
        this.declared = declared;
        this.givenPorts = givenPorts;
        this.givenMounts = givenMounts;
    }

    /** Returns the declared ports that the user has not replaced, as values of {@code -p}. */
    public List<String> ports() {
        return declared.ports().stream()
                .flatMap(text -> PublishedPort.parse(text).stream())
                .filter(port -> givenPorts.stream().noneMatch(given -> replaces(given.port(), port.port())))
                .map(PublishedPort::toString)
                .toList();
    }

    private static boolean replaces(PortForward given, PortForward declared) {
        return given.isUdp() == declared.isUdp()
                && (given.guestPort() == declared.guestPort() || given.hostPort() == declared.hostPort());
    }

    /**
     * Gives each mount without {@code :ro} or {@code :rw} its declared mode, and returns all that is applied as options.
     *
     * @param typed the arguments of the {@code run} command, for the error message
     * @throws CliException if the user has named no host path for a declared directory
     */
    public String apply(List<String> typed) {
        List<Bundles.Directory> unbound = unbound();
        if (!unbound.isEmpty()) {
            throw new CliException(
                    CliException.USAGE,
                    "the bundle declares a host directory at "
                            + Printable.of(unbound.stream()
                                    .map(Bundles.Directory::path)
                                    .collect(Collectors.joining(" and at ")))
                            + ", and only you can name its host path. Add -v, or omit " + OPTION
                            + " to pass each -p and -v yourself:\n  " + command(typed));
        }
        List<String> applied = new ArrayList<>();
        ports().forEach(port -> applied.addAll(List.of("-p", port)));
        for (Bundles.Directory directory : declared.directories()) {
            Map<String, Object> mount = mountAt(directory).orElseThrow();
            mount.putIfAbsent("readOnly", directory.readOnly());
            applied.addAll(volume(mount.get("folder"), directory.path(), Boolean.TRUE.equals(mount.get("readOnly"))));
        }
        return line(applied.stream());
    }

    /** Whether the user's own options cover every declaration. */
    public boolean areCovered() {
        return ports().isEmpty() && unbound().isEmpty();
    }

    private List<Bundles.Directory> unbound() {
        return declared.directories().stream()
                .filter(directory -> mountAt(directory).isEmpty())
                .toList();
    }

    private Optional<Map<String, Object>> mountAt(Bundles.Directory directory) {
        return givenMounts.stream()
                .filter(mount -> mount.containsKey("folder") && directory.path().equals(mount.get("path")))
                .findFirst();
    }

    /** Returns the typed {@code run} command with the options that apply the declarations, ready to be pasted. */
    String command(List<String> typed) {
        List<String> command = new ArrayList<>(List.of("stardust", "run", OPTION));
        unbound()
                .forEach(directory ->
                        command.addAll(volume(PackedVm.Wants.HOST_PATH, directory.path(), directory.readOnly())));
        typed.stream()
                .filter(argument -> !argument.equals(OPTION))
                // The query of a URL may hold credentials, and this text ends up in logs.
                .map(argument -> BundleFile.isOnWeb(argument) ? argument.replaceFirst("\\?.*", "?QUERY") : argument)
                .forEach(command::add);
        return line(command.stream());
    }

    private static List<String> volume(Object hostPath, String guestPath, boolean readOnly) {
        return List.of("-v", hostPath + ":" + guestPath + (readOnly ? ":ro" : ""));
    }

    /** Joins arguments so that neither a terminal nor a shell interprets their text. */
    static String line(Stream<String> arguments) {
        return arguments.map(Printable::of).map(ShellText::quote).collect(Collectors.joining(" "));
    }
}
