/**
 * The web console. Start at {@link io.millrace.http.console.WebConsole}.
 *
 * <p>The console is an ordinary client of the cluster, and logs in with the password of its user,
 * so the brokers enforce the ACLs. It sends the same requests as the command line, and uses the
 * same diagnosis. Each {@code *Api} class turns the responses into records that are served as JSON.
 * That format is private to the front end, which is in this package's resources and starts at
 * {@code app.js}.
 *
 * <p>The page polls each endpoint separately. An endpoint that needs a leader may time out, while
 * {@code ClusterApi} needs none and keeps showing why.
 */
package io.millrace.http.console;
