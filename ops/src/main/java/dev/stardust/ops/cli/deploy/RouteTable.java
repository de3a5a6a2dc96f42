package dev.stardust.ops.cli.deploy;

import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Deployments.Route;
import java.io.PrintWriter;
import java.util.List;

/** Prints the URLs of a deployment. */
final class RouteTable {
    private RouteTable() {}

    static TextTable of(List<Route> routes) {
        TextTable table = new TextTable("SERVICE", "PORT", "URL");
        routes.forEach(route -> table.row(route.service(), route.guestPort(), route.url()));
        return table;
    }

    /** Prints the table below another one, unless {@code routes} is null or empty. */
    static void append(PrintWriter out, String deployment, List<Route> routes) {
        if (routes == null || routes.isEmpty()) {
            return;
        }
        out.println();
        of(routes).print(out);
        if (routes.stream().anyMatch(route -> route.needsKey() != null && route.key() == null)) {
            out.println("Requests need the clone's key, which 'stardust deployment urls " + deployment + "' shows.");
        }
    }
}
