package dev.stardust.ops.cluster.ingress;

import dev.stardust.chunk.http.Proxies;
import dev.stardust.cluster.security.Trust;
import dev.stardust.vm.state.IngressEntry;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.net.URI;
import java.net.URL;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodySubscribers;
import java.net.http.HttpTimeoutException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import org.shredzone.acme4j.Session;
import org.shredzone.acme4j.connector.Connection;
import org.shredzone.acme4j.connector.DefaultConnection;
import org.shredzone.acme4j.connector.NetworkSettings;
import org.shredzone.acme4j.provider.GenericAcmeProvider;

/** Connects acme4j through this host's HTTP proxy, with the CA of {@code --acme-ca} and a time limit. */
final class AcmeProvider extends GenericAcmeProvider {
    private static final long TIMEOUT_S = 30;

    private final HttpClient client;

    AcmeProvider(IngressEntry settings, Proxies proxies) throws IOException {
        HttpClient.Builder builder = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1);
        if (settings.acmeCa() != null) {
            builder.sslContext(Trust.systemAnd(Issuers.certificates(settings.acmeCa())));
        }
        proxies.configure(builder, URI.create(settings.acme()));
        client = builder.build();
    }

    @Override
    public HttpClient createHttpClient(NetworkSettings settings) {
        return client;
    }

    /** The library's timeout ends with the response's headers, so a stalled body would stop all renewals for good. */
    @Override
    public Connection connect(URI server, NetworkSettings settings, HttpClient http) {
        return new DefaultConnection(createHttpConnector(settings, http)) {
            @Override
            protected void sendRequest(Session session, URL url, Consumer<HttpRequest.Builder> setup)
                    throws IOException {
                HttpRequest.Builder request = httpConnector.createRequestBuilder(url);
                setup.accept(request);
                lastResponse = await(httpClient.sendAsync(
                        request.build(),
                        head -> BodySubscribers.mapping(BodySubscribers.ofByteArray(), ByteArrayInputStream::new)));
            }
        };
    }

    private static HttpResponse<InputStream> await(CompletableFuture<HttpResponse<InputStream>> response)
            throws IOException {
        try {
            return response.get(TIMEOUT_S, TimeUnit.SECONDS);
        } catch (ExecutionException e) {
            throw new IOException(e.getCause());
        } catch (TimeoutException e) {
            throw new HttpTimeoutException("no response within " + TIMEOUT_S + " s");
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException();
        } finally {
            response.cancel(true);
        }
    }
}
