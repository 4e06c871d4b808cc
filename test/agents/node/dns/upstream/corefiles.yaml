# Recorded from CoreDNS-1.8.4 by record-corefiles.ts.
stub domains:
  www.example A: NOERROR, A 192.0.2.1
  no.example A: NXDOMAIN, with SOA
  cdn.example A: NOERROR, A 192.0.2.1, CNAME www.example
  www.corp.example A: NOERROR, A 10.0.0.1
  WWW.Corp.example A: NOERROR, A 10.0.0.1
  www.corp.example AAAA: NOERROR, with SOA
  no.corp.example A: NXDOMAIN, with SOA
  near.corp.example A: NOERROR, A 10.0.0.1, CNAME www.corp.example
  pc.lab.corp.example A: NOERROR, A 10.0.2.1
  no.lab.corp.example A: NXDOMAIN, with SOA
aliases that leave a stub domain:
  git.corp.example AAAA: NOERROR, CNAME lb.dc.example, with SOA
  git.corp.example A: NOERROR, A 10.0.0.7, CNAME lb.dc.example
  git.corp.example TXT: NOERROR, CNAME lb.dc.example, TXT text
  far.corp.example A: NOERROR, A 10.0.0.7, CNAME git.corp.example, CNAME lb.dc.example
  split.corp.example A: NOERROR, A 10.0.0.9, CNAME both.example
  dangling.corp.example A: NXDOMAIN, CNAME no.dc.example, with SOA
  out.lab.corp.example A: NOERROR, CNAME www.example
  git.corp.example CNAME: NOERROR, CNAME lb.dc.example
private and special-use zones:
  1.0.0.10.in-addr.arpa PTR: NOERROR, PTR www.corp.example
  1.1.168.192.in-addr.arpa PTR: NOERROR, PTR router.lan
  a.corp.invalid A: NOERROR, A 10.0.0.3
  a.dev.localhost A: NOERROR, A 10.0.0.3
  a.onion A: NOERROR, A 10.0.0.3
  a.local A: NOERROR, A 10.0.0.3
  a.home.arpa A: NOERROR, A 192.0.2.3
  a.test A: NOERROR, A 192.0.2.3
forward with a zone, a dead server and options:
  www.corp.example A: NOERROR, A 10.0.0.1
  www.example A: NOERROR, A 192.0.2.1
forward for a zone of another block:
  www.corp.example A: NXDOMAIN, with SOA
forward with except:
  www.example A: SERVFAIL
hosts:
  nas.home.example A: NOERROR, A 10.1.0.1
  nas.home.example AAAA: NOERROR
  nas.home.example MX: NOERROR
  nas A: NOERROR, A 10.1.0.1
  nas AAAA: NOERROR, AAAA fd00::1
  home.example A: NOERROR, A 192.0.2.2
  x.nas.home.example A: NXDOMAIN, with SOA
  example A: NOERROR, A 10.1.0.2
  www.example A: NOERROR, A 192.0.2.1
  1.0.1.10.in-addr.arpa PTR: NOERROR, PTR nas, PTR nas.home.example
  9.0.1.10.in-addr.arpa PTR: NXDOMAIN, with SOA
hosts and rewrites in special-use zones:
  app.localhost A: NOERROR, A 10.1.0.1
  app.invalid A: NOERROR, A 10.1.0.1
  shop.localhost A: NOERROR, A 10.1.0.1
hosts with no_reverse:
  nas.example A: NOERROR, A 10.1.0.1
  1.0.1.10.in-addr.arpa PTR: NXDOMAIN, with SOA
hosts without fallthrough:
  nas.example A: NOERROR, A 10.1.0.1
  www.example A: SERVFAIL
hosts in a block without forward:
  nas.example A: NOERROR, A 10.1.0.1
  www.example A: SERVFAIL
hosts in the zone of another block:
  www.corp.example A: NOERROR, A 10.0.0.1
rewrite:
  a.example A: NOERROR, A 192.0.2.1
  x.a.example A: NXDOMAIN, with SOA
  b.example A: NOERROR, A 10.1.0.1
  b.example AAAA: NOERROR
  c.example A: NXDOMAIN, with SOA
rewrite twice:
  a.example A: NOERROR, A 10.1.0.1
  b.example A: NXDOMAIN, with SOA
