package dev.stardust.ops.node;

import dev.stardust.ops.api.ApiServer;

/** Gives the tests of other packages the HTTP API of an embedded node. */
public final class EmbeddedApi {
    private EmbeddedApi() {}

    public static ApiServer serve(EmbeddedNode node, int port) throws Exception {
        ApiServer server = new ApiServer(node.service().routes(), node.service().auth());
        server.start("127.0.0.1", port);
        return server;
    }
}
