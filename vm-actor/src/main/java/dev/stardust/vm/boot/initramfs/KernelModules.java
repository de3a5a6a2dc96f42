package dev.stardust.vm.boot.initramfs;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Reads a kernel's module files, dependencies and aliases from depmod's output (modules.dep, modules.softdep,
 * modules.alias). The directory may be untrusted, so files outside it are never read.
 */
public final class KernelModules {
    /** Debian's largest of these files, modules.alias, has 1.5 MB. */
    private static final long MAX_LIST_BYTES = 8L << 20;

    /** Debian's modules.alias has 30,000 lines. */
    private static final int MAX_LINES = 200_000;

    /** Debian's longest dependency chain has seven modules. */
    private static final int MAX_DEPTH = 64;

    private final Path directory;
    private final Map<String, String> files = new HashMap<>();
    private final Map<String, List<String>> needs = new HashMap<>();
    private final Map<String, List<String>> aliases = new HashMap<>();
    private final Map<String, List<String>> namesOfAlias = new HashMap<>();
    private final Map<String, List<String>> softNeeds = new HashMap<>();
    private final Set<String> builtIn = new HashSet<>();

    private KernelModules(Path directory) {
        this.directory = directory;
    }

    /**
     * Reads a {@code lib/modules/VERSION} directory.
     *
     * @throws IOException also if depmod was never run there
     */
    public static KernelModules read(Path directory) throws IOException {
        KernelModules modules = new KernelModules(directory);
        if (!Files.exists(directory.resolve("modules.dep"))) {
            throw new IOException(directory + " has no modules.dep: run depmod for it");
        }
        modules.lines("modules.dep").forEach(modules::addFile);
        modules.lines("modules.builtin").forEach(file -> modules.builtIn.add(name(file)));
        modules.lines("modules.alias").forEach(modules::addAlias);
        modules.lines("modules.softdep").forEach(modules::addSoftNeeds);
        return modules;
    }

    private List<String> lines(String name) throws IOException {
        Path file = directory.resolve(name);
        if (!Files.exists(file)) {
            return List.of();
        }
        if (Files.size(inDirectory(name)) > MAX_LIST_BYTES) {
            throw new IOException(file + " is too large for a module list");
        }
        byte[] text = Files.readAllBytes(file);
        int lines = 0;
        for (byte each : text) {
            lines += each == '\n' || each == '\r' ? 1 : 0;
        }
        if (lines > MAX_LINES) {
            throw new IOException(file + " has too many lines for a module list");
        }
        return new String(text, StandardCharsets.UTF_8).lines().toList();
    }

    private void addFile(String line) {
        int colon = line.indexOf(':');
        if (colon > 0) {
            String name = name(line.substring(0, colon));
            files.put(name, line.substring(0, colon));
            needs.put(
                    name,
                    words(line.substring(colon + 1)).stream()
                            .map(KernelModules::name)
                            .toList());
        }
    }

    /** {@code alias PATTERN NAME}. */
    private void addAlias(String line) {
        List<String> words = words(line);
        if (words.size() == 3 && words.get(0).equals("alias")) {
            aliases.computeIfAbsent(name(words.get(2)), n -> new ArrayList<>()).add(words.get(1));
            namesOfAlias
                    .computeIfAbsent(name(words.get(1)), n -> new ArrayList<>())
                    .add(name(words.get(2)));
        }
    }

    /** {@code softdep NAME pre: NAME... post: NAME...}. */
    private void addSoftNeeds(String line) {
        List<String> words = words(line);
        int post = words.indexOf("post:");
        if (words.size() > 3 && words.get(0).equals("softdep") && words.get(2).equals("pre:")) {
            softNeeds
                    .computeIfAbsent(name(words.get(1)), n -> new ArrayList<>())
                    .addAll(words.subList(3, post < 0 ? words.size() : Math.max(3, post)).stream()
                            .map(KernelModules::name)
                            .toList());
        }
    }

    private static List<String> words(String text) {
        return text.isBlank() ? List.of() : List.of(text.strip().split("\\s+"));
    }

    /** Returns the module name for a file: {@code kvm_amd} for {@code kernel/.../kvm-amd.ko}. */
    private static String name(String file) {
        String last = file.substring(file.lastIndexOf('/') + 1);
        return last.replaceFirst("\\.ko.*", "").replace('-', '_');
    }

    /** Returns the {@code lib/modules/VERSION} directory. */
    public Path directory() {
        return directory;
    }

    /** Whether there is such a module that is not built in. */
    public boolean has(String name) {
        return needs.containsKey(name) && !builtIn.contains(name);
    }

    /** Returns a module's aliases: device patterns and {@code fs-TYPE}. */
    public List<String> aliases(String name) {
        return List.copyOf(aliases.getOrDefault(name, List.of()));
    }

    /**
     * Returns the load order: each module once, after its dependencies. Built-in modules are omitted.
     *
     * @throws IOException if the kernel has no such module
     */
    public List<String> loadOrder(Collection<String> wanted) throws IOException {
        Set<String> order = new LinkedHashSet<>();
        for (String name : wanted) {
            add(name, order, new LinkedHashSet<>());
        }
        return List.copyOf(order);
    }

    private void add(String name, Set<String> order, Set<String> path) throws IOException {
        if (order.contains(name) || builtIn.contains(name)) {
            return;
        }
        if (!needs.containsKey(name)) {
            throw new IOException("the kernel in " + directory + " has no module " + name);
        }
        if (!path.add(name) || path.size() > MAX_DEPTH) {
            throw new IOException("kernel module dependencies are circular or too deep: " + path);
        }
        for (String needed : needs.get(name)) {
            add(needed, order, path);
        }
        for (String soft : softNeeds.getOrDefault(name, List.of())) {
            for (String needed : has(soft) ? List.of(soft) : namesOfAlias.getOrDefault(soft, List.of())) {
                if (has(needed) && !path.contains(needed)) {
                    add(needed, order, path);
                }
            }
        }
        path.remove(name);
        order.add(name);
    }

    /** Returns the decompressed content of a module that is not built in. */
    public byte[] content(String name) throws IOException {
        return ModuleFile.read(inDirectory(files.get(name)));
    }

    /** Resolves a file, rejecting symbolic links that leave the directory. */
    private Path inDirectory(String name) throws IOException {
        Path file = directory.resolve(name).toRealPath();
        if (!file.startsWith(directory.toRealPath())) {
            throw new IOException(name + " points outside " + directory);
        }
        return file;
    }
}
