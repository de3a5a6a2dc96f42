package dev.stardust.vm.spec;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.hypervisor.boot.BootModule;
import dev.stardust.hypervisor.boot.BootSpec;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;

/**
 * What a VM starts. The files are on the hosts, or are {@link StoredBootFile}s.
 *
 * @param kernel absolute path of a kernel, or null for what is in the CD drive, or without one the built-in test guest
 * @param initrd absolute path of an initial RAM disk, or null
 * @param args the kernel's command line
 * @param protocol how the kernel is started
 * @param isoEntry which entry of the CD's boot menu: number, title or id; null for the one that is started unasked
 * @param modules what a Multiboot kernel finds in memory; not written if there are none, for older workers
 */
public record Boot(
        String kernel,
        String initrd,
        String args,
        BootSpec.Protocol protocol,
        String isoEntry,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) List<Loaded> modules) {
    /** A file by its absolute path, and the words that the kernel gets with it. */
    public record Loaded(String path, String args) {}

    /** No VM has more modules. */
    public static final int MOST_MODULES = 16;

    /** The built-in test guest without words. */
    public static final Boot TEST_GUEST = of(null, "");

    /** A kernel started in the way that its file asks for. */
    public static Boot of(String kernel, String args) {
        return new Boot(kernel, null, args, BootSpec.Protocol.AUTO, null);
    }

    public Boot {
        args = args == null ? "" : args;
        protocol = protocol == null ? BootSpec.Protocol.AUTO : protocol;
        modules = modules == null ? List.of() : List.copyOf(modules);
    }

    /** One without modules. */
    public Boot(String kernel, String initrd, String args, BootSpec.Protocol protocol, String isoEntry) {
        this(kernel, initrd, args, protocol, isoEntry, null);
    }

    /** The same with other modules. */
    public Boot withModules(List<Loaded> others) {
        return new Boot(kernel, initrd, args, protocol, isoEntry, others);
    }

    /** The same from other files. */
    public Boot withFiles(String kernelFile, String initrdFile) {
        return new Boot(kernelFile, initrdFile, args, protocol, isoEntry, modules);
    }

    /** Kernel, initrd and modules, as far as it names them. */
    public List<String> files() {
        return Stream.concat(Stream.of(kernel, initrd), modules.stream().map(Loaded::path))
                .filter(Objects::nonNull)
                .toList();
    }

    /** Those of its files that are on no host. */
    public List<StoredBootFile> storedFiles() {
        return files().stream()
                .flatMap(file -> StoredBootFile.named(file).stream())
                .toList();
    }

    /** The same with another name for each of its files. */
    public Boot renamed(UnaryOperator<String> name) {
        return withFiles(kernel == null ? null : name.apply(kernel), initrd == null ? null : name.apply(initrd))
                .withModules(modules.stream()
                        .map(module -> new Loaded(name.apply(module.path()), module.args()))
                        .toList());
    }

    /** The same with words before its own on the command line. */
    public Boot withArgs(String before) {
        return new Boot(kernel, initrd, (before + " " + args).strip(), protocol, isoEntry, modules);
    }

    /** The same for the hypervisor. */
    public BootSpec toBootSpec() {
        return new BootSpec(
                Path.of(kernel),
                initrd == null ? null : Path.of(initrd),
                args,
                protocol,
                modules.stream()
                        .map(module -> new BootModule(Path.of(module.path()), module.args()))
                        .toList());
    }
}
