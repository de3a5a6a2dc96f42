package dev.stardust.chunk.http;

import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.file.Path;
import java.security.cert.CertPathBuilderException;
import java.security.cert.CertPathValidatorException;
import java.security.cert.CertificateException;
import java.security.cert.CertificateExpiredException;
import java.security.cert.CertificateNotYetValidException;
import java.util.Map;
import javax.net.ssl.HttpsURLConnection;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLSocketFactory;

/**
 * Opens HTTP connections to image registries and web servers, using this host's proxy settings and private certificate
 * authorities.
 */
public final class HttpAccess {
    private final Proxies proxies;
    private final CaDirectories authorities;

    /** {@code data} is the node's data directory, whose {@code certs.d} is searched too, or null. */
    public HttpAccess(Map<String, String> environment, Path data) {
        proxies = new Proxies(environment);
        authorities = new CaDirectories(environment, data);
    }

    /** Returns the access that this process's environment describes. */
    public static HttpAccess ofProcess() {
        return new HttpAccess(System.getenv(), null);
    }

    /** Returns whether a CDN reports that it could not get a response from the server behind it. A retry may succeed. */
    public static boolean isOriginFailure(int status) {
        return status >= 520 && status <= 524;
    }

    public Proxies proxies() {
        return proxies;
    }

    /**
     * Connects to a URL. Redirects are not followed.
     *
     * @param site {@code HOST[:PORT]} that the user named; its authorities also apply to its token server and redirects
     * @throws ConnectionSetupException if a proxy or a certificate is the cause of a failure
     */
    public HttpURLConnection connect(URI target, String site, Proxies.Request request) throws IOException {
        SSLSocketFactory sockets = Proxies.isTls(target) ? authorities.socketsFor(site, target.getAuthority()) : null;
        try {
            return proxies.connect(target, http -> {
                http.setInstanceFollowRedirects(false);
                if (sockets != null && http instanceof HttpsURLConnection https) {
                    https.setSSLSocketFactory(sockets);
                }
                request.configure(http);
            });
        } catch (SSLException e) {
            if (!causedBy(e, CertificateException.class)) {
                throw e;
            }
            throw new ConnectionSetupException("the certificate of " + target.getAuthority() + advice(target, e), e);
        }
    }

    private String advice(URI target, SSLException e) {
        if (causedBy(e, CertificateExpiredException.class) || causedBy(e, CertificateNotYetValidException.class)) {
            return " has expired or is not valid yet. Check this host's clock, or have the certificate renewed";
        }
        if (causedBy(e, CertPathBuilderException.class) || causedBy(e, CertPathValidatorException.class)) {
            return " is not signed by a trusted authority. If a private CA signed it, copy the CA's certificate to "
                    + authorities.suggestedFile(target.getAuthority());
        }
        return " is not valid for this host (" + e.getMessage() + "). Use a host name that the certificate lists";
    }

    private static boolean causedBy(Throwable failure, Class<? extends Throwable> type) {
        return failure != null && (type.isInstance(failure) || causedBy(failure.getCause(), type));
    }
}
