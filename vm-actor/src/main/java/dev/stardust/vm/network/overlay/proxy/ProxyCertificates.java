package dev.stardust.vm.network.overlay.proxy;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.vm.state.CertificateEntry;
import dev.stardust.vm.state.CertificateKeys;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Loads certificates into a running proxy. Each host name gets its own copy, so that a name changes its certificate in
 * one step, and a wildcard serves no unknown name. Not thread-safe.
 */
final class ProxyCertificates {
    private static final Pattern PEM_LINE = Pattern.compile("-----(BEGIN|END) [A-Z ]+-----|[A-Za-z0-9+/=]+");

    /** A command must fit into HAProxy's buffer of 32 KiB. HAProxy would run the rest as further commands. */
    private static final int MAX_PEM_BYTES = 30_000;

    private final ProxyFiles files;
    private final ControlSocket control;
    private final CertificateKeys keys;

    /** The names in the proxy's list; null if they are unknown. */
    private Set<String> listed;

    private final Map<String, CertificateEntry> loaded = new HashMap<>();

    ProxyCertificates(ProxyFiles files, CertificateKeys keys) {
        this.files = files;
        this.keys = keys;
        control = new ControlSocket(files.control());
    }

    /**
     * Prepares the start of a proxy.
     *
     * @param reuse whether it may load the files of its predecessor
     */
    void prepare(boolean reuse) throws IOException {
        listed = null;
        if (!reuse || Files.notExists(files.certificateList())) {
            ProxyFiles.write(files.certificateList(), "");
        }
    }

    /** Returns why certificates cannot be served, by id. Their names keep the previous certificate. */
    Map<String, String> apply(ProxyPlan plan) throws IOException {
        Set<String> before = listed;
        listed = null; // A failure leaves them unknown.
        if (before == null) {
            loaded.clear();
        }
        Set<String> names = before == null ? readList() : new TreeSet<>(before);
        Map<String, String> failures = new TreeMap<>();
        Map<String, String> pems = new HashMap<>();
        for (var wanted : plan.certificateIds().entrySet()) {
            String id = wanted.getValue();
            CertificateEntry certificate = plan.certificates().get(id);
            if (!certificate.equals(loaded.get(wanted.getKey())) && !failures.containsKey(id)) {
                try {
                    if (!pems.containsKey(id)) {
                        pems.put(id, pem(id, certificate));
                    }
                    load(wanted.getKey(), pems.get(id), names);
                    loaded.put(wanted.getKey(), certificate);
                } catch (IOException | ClusterException e) {
                    failures.put(id, Causes.text(e));
                }
            }
        }
        List<String> gone = names.stream()
                .filter(name -> !plan.certificateIds().containsKey(name))
                .toList();
        gone.forEach(names::remove);
        if (!names.equals(before)) {
            writeList(names);
        }
        for (String name : gone) {
            unload(name);
        }
        listed = names;
        return failures;
    }

    private Set<String> readList() throws IOException {
        return control.ask("show ssl crt-list " + files.certificateList())
                .lines()
                .filter(line -> line.startsWith("/"))
                .map(line -> line.substring(line.lastIndexOf(' ') + 1))
                .collect(Collectors.toCollection(TreeSet::new));
    }

    private void writeList(Set<String> names) throws IOException {
        ProxyFiles.write(
                files.certificateList(),
                names.stream()
                        .filter(name -> Files.exists(files.certificate(name)))
                        .map(this::listEntry)
                        .collect(Collectors.joining()));
    }

    private String listEntry(String name) {
        return files.certificate(name) + " " + name + "\n";
    }

    /** An empty line would end the payload, and the next line would be a command. */
    private String pem(String id, CertificateEntry certificate) throws IOException {
        String pem = (certificate.chain() + "\n" + keys.decrypt(id, certificate.key()))
                .lines()
                .map(String::strip)
                .filter(PEM_LINE.asMatchPredicate())
                .collect(Collectors.joining("\n", "", "\n"));
        if (pem.length() > MAX_PEM_BYTES) {
            throw new IOException("its chain and key have more than " + MAX_PEM_BYTES + " bytes");
        }
        return pem;
    }

    /** The file is written once HAProxy has accepted its content, because one bad file would prevent the next start. */
    private void load(String name, String pem, Set<String> names) throws IOException {
        Path file = files.certificate(name);
        if (!names.contains(name)) {
            control.ask("new ssl cert " + file); // An earlier attempt may have created it.
        }
        try {
            control.run("set ssl cert " + file + " <<\n" + pem, "Transaction ");
            control.run("commit ssl cert " + file, "Success!");
        } catch (ControlSocket.RefusedException e) {
            control.ask("abort ssl cert " + file); // An open transaction blocks all other certificates.
            throw e;
        }
        if (!names.contains(name)) {
            control.run("add ssl crt-list " + files.certificateList() + " <<\n" + listEntry(name), "Success!");
            names.add(name);
        }
        if (files.isInMemory()) {
            ProxyFiles.write(file, pem);
        }
    }

    private void unload(String name) throws IOException {
        Path file = files.certificate(name);
        loaded.remove(name);
        Files.deleteIfExists(file);
        control.run("del ssl crt-list " + files.certificateList() + " " + file, " deleted ");
        control.run("del ssl cert " + file, " deleted!");
    }
}
