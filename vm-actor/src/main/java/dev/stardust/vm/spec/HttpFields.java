package dev.stardust.vm.spec;

import dev.stardust.vm.spec.network.HttpRoute;
import dev.stardust.vm.spec.network.PortForward;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/** Reads the field {@code http} of a VM: one route or a list of routes. */
final class HttpFields {
    private static final int MAX_ROUTES = 32;
    private static final int MAX_HOSTS = 100;
    private static final int DEFAULT_PORT = 80;
    private static final Pattern PATH = Pattern.compile(HttpRoute.PATH.pattern() + "/?");
    private static final String HOST_RULE =
            "a host name in lower case like shop.example.org, without a scheme, a port or a wildcard";
    private static final String PATH_RULE =
            "a path prefix like /api, of at most 200 letters, digits and the characters / . _ ~ -";

    private HttpFields() {}

    /** Returns the routes, with a clone's own names in place of those in the file. Errors are recorded in the reader. */
    static List<HttpRoute> read(FieldReader vm, FileScope file, List<VmSpec.Network> networks) {
        List<FieldReader> entries = new ArrayList<>();
        if (vm.isList("http")) {
            for (YamlNode node : vm.list("http", MAX_ROUTES)) {
                entries.add(new FieldReader(vm.errors(), vm.path("http[" + entries.size() + "]"), node));
            }
        } else {
            Optional.ofNullable(vm.map("http"))
                    .ifPresent(node -> entries.add(new FieldReader(vm.errors(), vm.path("http"), node)));
        }
        if (!entries.isEmpty() && (networks.isEmpty() || networks.get(0).cluster() == null)) {
            vm.error("http", "needs a cluster network: add 'network: NAME' to the file");
        }
        return entries.stream()
                .map(in -> route(in, file))
                .map(route -> file.cloned == null ? route : file.cloned.mapped(route))
                .filter(route -> !route.hosts().isEmpty())
                .toList();
    }

    private static HttpRoute route(FieldReader in, FileScope file) {
        boolean listsNone = !in.has("hosts")
                || (in.isList("hosts") && in.list("hosts", Integer.MAX_VALUE).isEmpty());
        if (listsNone) {
            in.error("hosts", "expected a list of at least one host name, like [shop.example.org]");
        }
        HttpRoute route = new HttpRoute(
                in.texts("hosts", MAX_HOSTS, HttpRoute.HOST, HOST_RULE),
                in.text("path", "/", PATH, PATH_RULE).replaceFirst("(?<=.)/$", ""),
                in.wholeNumber("port", DEFAULT_PORT, 1, PortForward.MAX));
        in.finish();
        route.addresses().forEach(address -> file.route(in, address));
        return route;
    }
}
